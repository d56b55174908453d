import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import type { Planner } from '../actions/plans.ts'
import type { Role } from '../api/types.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { SelectField, TextField } from '../components/fields.tsx'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { formatDate } from '../format.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { Totp } from './totp.tsx'

const ROLES: readonly Role[] = ['monitor', 'viewer', 'operator', 'admin']
const DAY_S = 86_400

const revoke =
  (name: string): Planner =>
  (_, t) => ({
    title: t('token.revoke_confirm', { name }),
    text: t('token.revoke_warning'),
    refusal: null,
    confirmLabel: t('token.revoke'),
    isDanger: true,
    path: `api-tokens/${encodeURIComponent(name)}`,
    request: { method: 'DELETE' },
  })

/** The tokens that can use the admin API instead of the admin password. */
export function Tokens() {
  const t = useWords()
  const resource = useResource<AdminResponse<'Tokens'>>('api-tokens')
  const [revoking, setRevoking] = useState<string | null>(null)
  return (
    <Section title={t('token.title')} description={t('token.description')}>
      <NewToken names={resource.value?.tokens.map(token => token.name) ?? []} onDone={resource.load} />
      <AsyncContent resource={resource}>
        {({ tokens }) => (
          <ul class="card-list">
            {tokens.map(({ name, role, expires_ms, expired }) => (
              <li key={name} class="card card-row">
                <span>
                  <b>{name}</b> <span class="tag">{t(`token.${role}`)}</span>
                  <small class="hint">
                    {expires_ms === null
                      ? t('token.no_expiration')
                      : t(expired ? 'token.expired' : 'token.expires_on', { day: formatDate(t, expires_ms) })}
                  </small>
                </span>
                <button
                  type="button"
                  class="btn danger"
                  aria-label={t('token.revoke_named', { name })}
                  onClick={() => setRevoking(name)}
                >
                  {t('token.revoke')}
                </button>
              </li>
            ))}
          </ul>
        )}
      </AsyncContent>
      <Totp />
      {revoking && (
        <PlanDialog planner={revoke(revoking)} onClose={() => setRevoking(null)} onDone={() => void resource.load()} />
      )}
    </Section>
  )
}

function NewToken({ names, onDone }: { names: readonly string[]; onDone: () => Promise<void> }) {
  const t = useWords()
  const { client } = useClusterSession().poller
  const { act, problem, isBusy } = useAction()
  const [name, setName] = useState('')
  const [role, setRole] = useState<Role>('monitor')
  const [days, setDays] = useState('')
  const [created, setCreated] = useState<{ name: string; token: string } | null>(null)
  const create = async () => {
    const body = { name, role, ...(days ? { expires_in_s: Number(days) * DAY_S } : {}) }
    const isDone = await act(async () => setCreated(await client.request('api-tokens', { method: 'POST', body })))
    if (!isDone) return
    setName('')
    await onDone()
  }
  return (
    <form
      class="form"
      onSubmit={event => {
        event.preventDefault()
        void create()
      }}
    >
      <div class="two-columns">
        <TextField
          label={t('token.name')}
          value={name}
          onText={setName}
          pattern="[A-Za-z0-9\-_.@]+"
          maxLength={64}
          placeholder="ci"
          required
        />
        <SelectField
          label={t('token.role')}
          value={role}
          options={ROLES.map(each => [each, t(`token.${each}`)])}
          onPick={setRole}
        />
        <TextField
          label={t('token.days')}
          value={days}
          onText={setDays}
          type="number"
          min={1}
          max={3650}
          placeholder={t('token.no_expiration')}
        />
      </div>
      <p class="description">{t(`token.${role}_hint`)}</p>
      <ErrorMessage problem={problem} />
      <button type="submit" class="btn primary align-start" aria-disabled={isBusy}>
        {t('token.submit')}
      </button>
      <div role="status">
        {created && names.includes(created.name) && (
          <>
            <p>{t('token.shown_once', { name: created.name })}</p>
            <code class="command">{created.token}</code>
          </>
        )}
      </div>
    </form>
  )
}
