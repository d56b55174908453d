import { useState } from 'preact/hooks'
import type { AgentView } from '../../api/types.ts'
import { groupHex, normalizeHex } from '../../protocol/end-to-end/site-keys.ts'
import { sanitizeName } from '../../ui/text.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { TextField } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { approveDevice, approveThisBrowser, type CheckedDevice, type CheckedKeys, PATH } from './keys.ts'
import { useEncryptionWords } from './words.ts'

/** Returns a function that names a device and its agent. */
export function useDeviceLabel(): (device: CheckedDevice) => string {
  const agents = useResource<{ agents: AgentView[] }>('agents').value?.agents
  return ({ agent, name }) => sanitizeName(`${agents?.find(each => each.agent === agent)?.name ?? agent} (${name})`)
}

export function DeviceList({ keys: { view, owner, devices } }: { keys: CheckedKeys }) {
  const t = useEncryptionWords()
  const site = useSite()
  const labelOf = useDeviceLabel()
  const { act, problem } = useAction()
  const [approving, setApproving] = useState<CheckedDevice | null>(null)
  const remove = async (device: CheckedDevice) => {
    const question = { title: t('confirm.remove', { name: labelOf(device) }), text: t('encryption.remove_warning') }
    if (await site.confirm({ ...question, confirmLabel: t('action.remove'), cancelLabel: t('cancel') }))
      await act(() => site.write('DELETE', `${PATH}/devices/${device.device}`))
  }
  return (
    <>
      <SectionTitle text={t('encryption.devices')}>
        {owner && !devices.some(({ isOwn, isApproved }) => isOwn && isApproved) && (
          <button type="button" class="btn small" onClick={() => void act(() => approveThisBrowser(site, owner))}>
            {t('encryption.approve_this_browser')}
          </button>
        )}
      </SectionTitle>
      <p class="description">{t('encryption.devices_hint')}</p>
      <ErrorMessage problem={problem} />
      <ul class="rows">
        {devices.map(device => (
          <li key={device.device}>
            <div>
              <b dir="auto">{labelOf(device)}</b>{' '}
              <span class={`tag ${device.isApproved ? '' : 'warn'}`}>
                {t(device.isApproved ? 'encryption.approved' : 'encryption.waiting')}
              </span>{' '}
              {device.isOwn && <span class="tag">{t('encryption.this_browser')}</span>}
              {device.isApproved && <span class="truncate numeric">{groupHex(device.fingerprint)}</span>}
            </div>
            {owner && !device.isApproved && !device.isOwn && (
              <button
                type="button"
                class="btn primary small"
                aria-label={t('encryption.approve_named', { name: labelOf(device) })}
                onClick={() => setApproving(device)}
              >
                {t('encryption.approve')}
              </button>
            )}
            <button
              type="button"
              class="btn small"
              aria-label={t('action.remove_named', { name: labelOf(device) })}
              onClick={() => void remove(device)}
            >
              {t('action.remove')}
            </button>
          </li>
        ))}
      </ul>
      {owner && approving && (
        <ApprovalSheet
          name={labelOf(approving)}
          fingerprint={approving.fingerprint}
          approve={() => approveDevice(site, owner, view.keys, approving).then(() => site.load(PATH))}
          onClose={() => setApproving(null)}
        />
      )}
    </>
  )
}

interface ApprovalSheetProps {
  name: string
  fingerprint: string
  approve: () => Promise<void>
  onClose: () => void
}

/** The expected fingerprint is not shown, so the owner has to get it from the agent. */
function ApprovalSheet({ name, fingerprint, approve, onClose }: ApprovalSheetProps) {
  const t = useEncryptionWords()
  const [typed, setTyped] = useState('')
  const [rejected, setRejected] = useState<string | null>(null)
  const save = async () => {
    if (normalizeHex(typed) === fingerprint) return approve()
    setRejected(typed)
    return false
  }
  return (
    <Sheet
      title={t('encryption.approve_named', { name })}
      submitLabel={t('encryption.approve')}
      save={save}
      onClose={onClose}
    >
      <p>{t('encryption.approve_hint')}</p>
      <TextField
        label={t('encryption.device_fingerprint')}
        error={typed === rejected ? t('encryption.mismatch') : undefined}
        required
        spellcheck={false}
        value={typed}
        onText={setTyped}
      />
    </Sheet>
  )
}
