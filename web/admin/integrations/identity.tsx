import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Code } from '../components/code.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { SegmentedControl, Switch, TextField } from '../components/form.tsx'
import { AsyncContent, EmptyState, PageActions, SectionTitle } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { SERVERS, type Server, serverCode, WEBSITE_CODE } from './identity-code.ts'
import { Secret } from './secret.tsx'

type Settings = SiteResponse<'SettingsView', 'identity' | 'identity_keys' | 'keep_logins_of_removed_keys'>

/** Two keys allow rotation without downtime. */
const KEYS_MAX = 2
const TITLES: Record<Server, string> = { node: 'Node.js', python: 'Python', php: 'PHP' }

/** The keys that a site's own server uses to sign the identity of its visitors. */
export function Identity() {
  const t = useWords()
  const site = useSite()
  const resource = useResource<Settings>('settings')
  const [opened, open] = useState<'new' | { secret: string } | null>(null)
  const [server, setServer] = useState<Server>('node')
  const { act, problem } = useAction()
  const set = (part: Partial<Settings>) => void act(() => site.write('PUT', 'settings', part))
  const remove = async (name: string) => {
    const question = { title: t('confirm.remove', { name }), text: t('identity.remove_warning') }
    if (await site.confirm({ ...question, confirmLabel: t('action.remove'), cancelLabel: t('cancel') }))
      await act(() => site.write('DELETE', `identity-keys/${name}`, undefined, { changes: ['settings'] }))
  }
  return (
    <AsyncContent path="settings" resource={resource}>
      {settings => {
        const keys = settings.identity_keys
        return (
          <>
            <PageActions>
              {keys.length < KEYS_MAX && (
                <button type="button" class="btn primary small" onClick={() => open('new')}>
                  <Icon path={plus} size={14} />
                  {t('api_key.new')}
                </button>
              )}
            </PageActions>
            <p class="description">{t('identity.description')}</p>
            <ErrorMessage problem={problem} />
            {keys.length === 0 && <EmptyState title={t('identity.empty')} text={t('identity.empty_description')} />}
            <ul class="rows">
              {keys.map(name => (
                <li key={name}>
                  <div>
                    <b>{name}</b>
                  </div>
                  <button
                    type="button"
                    class="btn small"
                    aria-label={t('action.remove_named', { name })}
                    onClick={() => void remove(name)}
                  >
                    {t('action.remove')}
                  </button>
                </li>
              ))}
            </ul>
            <Switch
              label={t('identity.required')}
              hint={t('identity.required_hint')}
              isOn={settings.identity === 'required'}
              onSwitch={isOn => set({ identity: isOn ? 'required' : 'optional' })}
            />
            <Switch
              label={t('identity.keep_signed_in')}
              isOn={settings.keep_logins_of_removed_keys}
              onSwitch={isOn => set({ keep_logins_of_removed_keys: isOn })}
            />
            <SectionTitle text={t('identity.server_code')}>
              <SegmentedControl
                label={t('identity.server_code')}
                value={server}
                options={SERVERS.map(each => [each, TITLES[each]] as const)}
                onPick={setServer}
              />
            </SectionTitle>
            <Code text={serverCode(server, site.account.site, keys[0] ?? 'main')} label={t('identity.server_code')} />
            <SectionTitle text={t('identity.website_code')} />
            <Code text={WEBSITE_CODE} label={t('identity.website_code')} />
            {opened === 'new' && <NewKey taken={keys} onClose={() => open(null)} onKey={secret => open({ secret })} />}
            {opened && opened !== 'new' && (
              <Secret
                title="identity.created"
                description="identity.created_hint"
                secret={opened.secret}
                onClose={() => open(null)}
              />
            )}
          </>
        )
      }}
    </AsyncContent>
  )
}

interface NewKeyProps {
  /** The names of existing keys. Generating a key with one of these names would replace that key. */
  taken: readonly string[]
  onClose: () => void
  onKey: (secret: string) => void
}

function NewKey({ taken, onClose, onKey }: NewKeyProps) {
  const t = useWords()
  const site = useSite()
  const [name, setName] = useState(taken.length ? `key-${new Date().getFullYear()}` : 'main')
  const isTaken = taken.includes(name)
  const save = async () => {
    const path = `identity-keys/${name}`
    const { secret } = await site.write<SiteResponse<'MadeIdentityKey'>>('PUT', path, undefined, {
      changes: ['settings'],
    })
    setTimeout(() => onKey(secret))
  }
  return (
    <Sheet title={t('identity.new')} submitLabel={t('action.create')} onClose={onClose} save={save}>
      <TextField
        label={t('common.name')}
        hint={t('common.invalid_name')}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._\-]+"
        value={name}
        onText={setName}
      />
    </Sheet>
  )
}
