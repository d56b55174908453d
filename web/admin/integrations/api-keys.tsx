import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { CheckboxGroup, SelectField, TextField } from '../components/form.tsx'
import { AsyncContent, EmptyState, SectionTitle } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { Secret } from './secret.tsx'

const SCOPES = [
  ...['conversations:read', 'conversations:write', 'desk:read', 'desk:write', 'events:read', 'people:read'],
  ...[
    'people:write',
    'webhooks:read',
    'webhooks:write',
    'plugins:read',
    'plugins:write',
    'visitors:erase',
    'audit:read',
    'reports:read',
    'settings:write',
    'mail:receive',
  ],
]
const DAY = 86_400

/** The keys that other systems use to call the API. */
export function ApiKeys() {
  const say = useWords()
  const site = useSite()
  const resource = useResource<SiteResponse<'Keys'>>('keys')
  const [opened, open] = useState<'new' | { secret: string } | null>(null)
  const { act, problem } = useAction()
  const date = (time_ms: number) => new Intl.DateTimeFormat(say.locale, { dateStyle: 'medium' }).format(time_ms)
  const revoke = async (name: string) => {
    const question = { title: say('key.revoke_ask', { name }), text: say('key.revoke_why') }
    if (await site.confirm({ ...question, confirmLabel: say('key.revoke'), cancelLabel: say('cancel') }))
      await act(() => site.write('DELETE', `keys/${name}`))
  }
  return (
    <>
      <SectionTitle text={say('tab.api_keys')}>
        <button type="button" class="btn main small" onClick={() => open('new')}>
          <Icon path={plus} size={14} />
          {say('key.one')}
        </button>
      </SectionTitle>
      <p class="about">{say('key.about')}</p>
      <ErrorMessage problem={problem} />
      <AsyncContent path="keys" resource={resource}>
        {({ keys }) => (
          <>
            {keys.length === 0 && <EmptyState title={say('say.nothing')} />}
            <ul class="rows">
              {keys.map(({ name, scopes, created_ms, expires_ms, expired, can_set_passwords }) => (
                <li key={name}>
                  <div>
                    <b>{name}</b> {expired && <span class="tag warn">{say('key.expired')}</span>}{' '}
                    {can_set_passwords && <span class="tag warn">{say('key.passwords')}</span>}{' '}
                    <span class="quiet">
                      {expires_ms
                        ? say('key.until', { day: date(expires_ms) })
                        : say('key.since', { day: date(created_ms) })}
                    </span>
                    <span class="cut">{scopes.join(', ')}</span>
                    {can_set_passwords && <p class="hint bad">{say('key.passwords_why')}</p>}
                  </div>
                  <button
                    type="button"
                    class="btn small"
                    aria-label={say('key.revoke_one', { name })}
                    onClick={() => void revoke(name)}
                  >
                    {say('key.revoke')}
                  </button>
                </li>
              ))}
            </ul>
          </>
        )}
      </AsyncContent>
      {opened === 'new' && <NewKey onClose={() => open(null)} onKey={secret => open({ secret })} />}
      {opened && opened !== 'new' && (
        <Secret title="key.made" about="key.made_why" secret={opened.secret} onClose={() => open(null)} />
      )}
    </>
  )
}

function NewKey({ onClose, onKey }: { onClose: () => void; onKey: (key: string) => void }) {
  const say = useWords()
  const site = useSite()
  const [name, setName] = useState('')
  const [scopes, setScopes] = useState<readonly string[]>([])
  const [days, setDays] = useState('')
  const save = async () => {
    const expiry = days ? { expires_in_s: Number(days) * DAY } : {}
    const { key } = await site.write<SiteResponse<'MadeKey'>>('POST', 'keys', { name: name.trim(), scopes, ...expiry })
    setTimeout(() => onKey(key))
  }
  const formatDays = (count: number) =>
    new Intl.NumberFormat(say.locale, { style: 'unit', unit: 'day', unitDisplay: 'long' }).format(count)
  return (
    <Sheet
      title={say('key.new')}
      submitLabel={say('do.create')}
      onClose={onClose}
      save={save}
      isChanged={name !== '' || scopes.length > 0}
    >
      <TextField
        label={say('say.name')}
        hint={say('say.plain_name')}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._@\-]+"
        value={name}
        onText={setName}
      />
      <CheckboxGroup
        label={say('key.scopes')}
        hint={say('key.scopes_why')}
        options={SCOPES.map(scope => [scope, scope] as const)}
        chosen={scopes}
        onChange={setScopes}
      />
      <SelectField
        label={say('key.lasts')}
        value={days}
        options={[
          ['', say('key.for_ever')],
          ...[30, 90, 365].map(count => [String(count), formatDays(count)] as const),
        ]}
        onPick={setDays}
      />
    </Sheet>
  )
}
