import { useState } from 'preact/hooks'
import type { OwnerKey } from '../../protocol/end-to-end/owner.ts'
import { groupHex } from '../../protocol/end-to-end/site-keys.ts'
import { Warning } from '../../ui/warning.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { CheckboxGroup } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useDeviceLabel } from './devices.tsx'
import { addSiteKey, type CheckedKeys, PATH, saveOwnerKey } from './keys.ts'
import { useEncryptionWords } from './words.ts'

/** Replaces the site key, removes the signing key from this browser, or deletes all keys. */
export function SiteKeySection({ keys }: { keys: CheckedKeys }) {
  const { view, owner } = keys
  const t = useEncryptionWords()
  const site = useSite()
  const { act, problem } = useAction()
  // A snapshot, so that the devices cannot change while the owner reviews them.
  const [rotating, setRotating] = useState<CheckedKeys | null>(null)
  const deleteKeys = async (action: 'lock' | 'reset') => {
    const title = t(`encryption.${action}`)
    if (
      !(await site.confirm({
        title,
        text: t(`encryption.${action}_warning`),
        confirmLabel: title,
        cancelLabel: t('cancel'),
      }))
    )
      return
    if (action === 'reset') await site.api.write('DELETE', PATH)
    await saveOwnerKey(site, undefined)
  }
  return (
    <>
      <SectionTitle text={t('encryption.key', { n: view.keys.length })} />
      {view.rotation_needed && <Warning>{t('encryption.rotate_needed')}</Warning>}
      <p class="description">{t('encryption.key_hint')}</p>
      <p class="save-row">
        {owner && (
          <>
            <button type="button" class="btn small" onClick={() => setRotating(keys)}>
              {t('encryption.rotate')}
            </button>
            <button type="button" class="btn small" onClick={() => void act(() => deleteKeys('lock'))}>
              {t('encryption.lock')}
            </button>
          </>
        )}
        {!view.enabled && (
          <button type="button" class="btn small" onClick={() => void act(() => deleteKeys('reset'))}>
            {t('encryption.reset')}
          </button>
        )}
      </p>
      <ErrorMessage problem={problem} />
      {owner && rotating && <RotationSheet keys={rotating} owner={owner} onClose={() => setRotating(null)} />}
    </>
  )
}

function RotationSheet({ keys, owner, onClose }: { keys: CheckedKeys; owner: OwnerKey; onClose: () => void }) {
  const t = useEncryptionWords()
  const site = useSite()
  const labelOf = useDeviceLabel()
  const approved = keys.devices.filter(({ isApproved }) => isApproved)
  const [chosen, setChosen] = useState<readonly string[]>(approved.map(({ fingerprint }) => fingerprint))
  const save = async () => {
    const devices = approved.filter(({ fingerprint }) => chosen.includes(fingerprint))
    await addSiteKey(site, owner, keys.view, devices)
    await site.load(PATH)
  }
  return (
    <Sheet title={t('encryption.rotate')} submitLabel={t('action.create')} save={save} onClose={onClose}>
      <CheckboxGroup
        label={t('encryption.rotate_devices')}
        hint={t('encryption.rotate_hint')}
        options={approved.map(
          device => [device.fingerprint, `${labelOf(device)} · ${groupHex(device.fingerprint.slice(0, 8))}`] as const,
        )}
        chosen={chosen}
        onChange={setChosen}
      />
    </Sheet>
  )
}
