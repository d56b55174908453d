import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { FirstStep } from '../components/first-step.tsx'
import { CheckboxGroup, SelectField, TextField } from '../components/form.tsx'
import { AsyncContent, PageActions } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useNames } from '../people/people-data.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { isBroad, SCOPES } from './scopes.ts'
import { Secret } from './secret.tsx'

const DAY = 86_400

/** The keys that other systems use to call the API. */
export function ApiKeys() {
  const t = useWords()
  const site = useSite()
  const resource = useResource<SiteResponse<'Keys'>>('keys')
  const [opened, open] = useState<'new' | { secret: string } | null>(null)
  const { act, problem } = useAction()
  const people = useNames()
  const nameOf = (agent: string) => people.find(each => each.agent === agent)?.name ?? agent
  const date = (time_ms: number) => new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium' }).format(time_ms)
  const revoke = async (name: string) => {
    const question = { title: t('api_key.revoke_confirm', { name }), text: t('api_key.revoke_warning') }
    if (await site.confirm({ ...question, confirmLabel: t('api_key.revoke'), cancelLabel: t('cancel') }))
      await act(() => site.write('DELETE', `keys/${name}`))
  }
  return (
    <>
      <PageActions>
        {resource.value?.keys.length !== 0 && (
          <button type="button" class="btn primary small" onClick={() => open('new')}>
            <Icon path={plus} size={14} />
            {t('api_key.new')}
          </button>
        )}
      </PageActions>
      <p class="description">{t('api_key.description')}</p>
      <ErrorMessage problem={problem} />
      <AsyncContent path="keys" resource={resource}>
        {({ keys }) => (
          <>
            {keys.length === 0 && <FirstStep feature="api_keys" addLabel="api_key.new" onAdd={() => open('new')} />}
            <ul class="rows">
              {keys.map(({ name, scopes, created_ms, created_by, expires_ms, expired }) => (
                <li key={name}>
                  <div>
                    <b>{name}</b> {expired && <span class="tag warn">{t('api_key.expired')}</span>}{' '}
                    {scopes.some(isBroad) && <span class="tag warn">{t('api_key.broad')}</span>}{' '}
                    <span class="muted">
                      {expires_ms
                        ? t('api_key.expires_on', { day: date(expires_ms) })
                        : t('api_key.created_on', { day: date(created_ms) })}
                    </span>
                    {created_by && (
                      <span class="truncate muted">{t('api_key.created_by', { name: nameOf(created_by) })}</span>
                    )}
                    <span class="truncate">{scopes.join(', ')}</span>
                    {scopes.some(isBroad) && <p class="hint error">{t('api_key.broad_hint')}</p>}
                  </div>
                  <button
                    type="button"
                    class="btn small"
                    aria-label={t('api_key.revoke_named', { name })}
                    onClick={() => void revoke(name)}
                  >
                    {t('api_key.revoke')}
                  </button>
                </li>
              ))}
            </ul>
          </>
        )}
      </AsyncContent>
      {opened === 'new' && <NewKey onClose={() => open(null)} onKey={secret => open({ secret })} />}
      {opened && opened !== 'new' && (
        <Secret
          title="api_key.created"
          description="api_key.created_hint"
          secret={opened.secret}
          onClose={() => open(null)}
        />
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
      title={t('api_key.new_title')}
      submitLabel={t('action.create')}
      onClose={onClose}
      save={save}
      isChanged={name !== '' || scopes.length > 0}
    >
      <TextField
        label={t('common.name')}
        hint={t('common.invalid_name')}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._@\-]+"
        value={name}
        onText={setName}
      />
      <CheckboxGroup
        label={t('api_key.scopes')}
        hint={t('api_key.scopes_hint')}
        missingText={t('api_key.scopes_missing')}
        options={SCOPES.map(scope => [scope, scope] as const)}
        chosen={scopes}
        onChange={setScopes}
      />
      <SelectField
        label={t('api_key.expiration')}
        value={days}
        options={[
          ['', t('api_key.no_expiration')],
          ...[30, 90, 365].map(count => [String(count), formatDays(count)] as const),
        ]}
        onPick={setDays}
      />
    </Sheet>
  )
}
