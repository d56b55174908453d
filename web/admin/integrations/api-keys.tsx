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
  const t = useWords()
  const site = useSite()
  const resource = useResource<SiteResponse<'Keys'>>('keys')
  const [opened, open] = useState<'new' | { secret: string } | null>(null)
  const { act, problem } = useAction()
  const date = (time_ms: number) => new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium' }).format(time_ms)
  const revoke = async (name: string) => {
    const question = { title: t('key.revoke_ask', { name }), text: t('key.revoke_why') }
    if (await site.confirm({ ...question, confirmLabel: t('key.revoke'), cancelLabel: t('cancel') }))
      await act(() => site.write('DELETE', `keys/${name}`))
  }
  return (
    <>
      <SectionTitle text={t('tab.api_keys')}>
        <button type="button" class="btn main small" onClick={() => open('new')}>
          <Icon path={plus} size={14} />
          {t('key.one')}
        </button>
      </SectionTitle>
      <p class="about">{t('key.about')}</p>
      <ErrorMessage problem={problem} />
      <AsyncContent path="keys" resource={resource}>
        {({ keys }) => (
          <>
            {keys.length === 0 && <EmptyState title={t('say.nothing')} />}
            <ul class="rows">
              {keys.map(({ name, scopes, created_ms, expires_ms, expired, can_set_passwords }) => (
                <li key={name}>
                  <div>
                    <b>{name}</b> {expired && <span class="tag warn">{t('key.expired')}</span>}{' '}
                    {can_set_passwords && <span class="tag warn">{t('key.passwords')}</span>}{' '}
                    <span class="quiet">
                      {expires_ms
                        ? t('key.until', { day: date(expires_ms) })
                        : t('key.since', { day: date(created_ms) })}
                    </span>
                    <span class="cut">{scopes.join(', ')}</span>
                    {can_set_passwords && <p class="hint bad">{t('key.passwords_why')}</p>}
                  </div>
                  <button
                    type="button"
                    class="btn small"
                    aria-label={t('key.revoke_one', { name })}
                    onClick={() => void revoke(name)}
                  >
                    {t('key.revoke')}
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
  const t = useWords()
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
    new Intl.NumberFormat(t.locale, { style: 'unit', unit: 'day', unitDisplay: 'long' }).format(count)
  return (
    <Sheet
      title={t('key.new')}
      submitLabel={t('do.create')}
      onClose={onClose}
      save={save}
      isChanged={name !== '' || scopes.length > 0}
    >
      <TextField
        label={t('say.name')}
        hint={t('say.plain_name')}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._@\-]+"
        value={name}
        onText={setName}
      />
      <CheckboxGroup
        label={t('key.scopes')}
        hint={t('key.scopes_why')}
        options={SCOPES.map(scope => [scope, scope] as const)}
        chosen={scopes}
        onChange={setScopes}
      />
      <SelectField
        label={t('key.lasts')}
        value={days}
        options={[['', t('key.for_ever')], ...[30, 90, 365].map(count => [String(count), formatDays(count)] as const)]}
        onPick={setDays}
      />
    </Sheet>
  )
}
