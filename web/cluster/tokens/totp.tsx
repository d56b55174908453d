import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import { Alert } from '../../ui/alert.tsx'
import { CodeField } from '../../ui/sign-in/code-field.tsx'
import { explainProblem } from '../../ui/sign-in/explain.ts'
import { RecoveryCodes } from '../../ui/sign-in/recovery-codes.tsx'
import { TotpSetup } from '../../ui/sign-in/totp-setup.tsx'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import type { Planner } from '../actions/plans.ts'
import { AdminApiError } from '../api/admin-client.ts'
import { enableTotp } from '../api/credential.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

const disable: Planner = (_, t) => ({
  title: t('cluster_totp.confirm'),
  text: t('cluster_totp.warning'),
  refusal: null,
  confirmLabel: t('cluster_totp.turn_off'),
  isDanger: true,
  path: 'totp',
  request: { method: 'DELETE' },
})

/** Turns the second factor for the admin password on and off. */
export function Totp() {
  const t = useWords()
  const status = useResource<AdminResponse<'TotpStatus'>>('totp')
  const [codes, setCodes] = useState<readonly string[]>([])
  const [isDisabling, setDisabling] = useState(false)
  const showCodes = (next: readonly string[]) => {
    setCodes(next)
    void status.load()
  }
  return (
    <section class="card card-section totp">
      <h2>{t('cluster_totp.title')}</h2>
      <p class="description">{t('cluster_totp.description')}</p>
      {codes.length > 0 ? (
        <NewCodes codes={codes} onSaved={() => showCodes([])} />
      ) : (
        <AsyncContent resource={status}>
          {({ enabled, recovery_codes_left }) =>
            enabled ? (
              <>
                <p>{t('cluster_totp.enabled', { n: recovery_codes_left })}</p>
                <button type="button" class="btn danger align-start" onClick={() => setDisabling(true)}>
                  {t('cluster_totp.turn_off')}
                </button>
              </>
            ) : (
              <Enable onEnabled={showCodes} />
            )
          }
        </AsyncContent>
      )}
      {isDisabling && (
        <PlanDialog planner={disable} onClose={() => setDisabling(false)} onDone={() => void status.load()} />
      )}
    </section>
  )
}

function Enable({ onEnabled }: { onEnabled: (recoveryCodes: readonly string[]) => void }) {
  const t = useWords()
  const tSignIn = useSignInWords()
  const { client } = useClusterSession().poller
  const { act, problem, isBusy } = useAction()
  const [prepared, setPrepared] = useState<AdminResponse<'TotpPrepared'> | null>(null)
  const submit = async (code: string) => {
    if (prepared) onEnabled(await enableTotp(client, prepared.setup, code))
    else setPrepared(await client.request('totp/setup', { method: 'POST' }))
  }
  return (
    <form
      onSubmit={event => {
        event.preventDefault()
        const code = String(new FormData(event.currentTarget).get('code'))
        void act(() => submit(code))
      }}
    >
      {prepared && <TotpSetup {...prepared.totp} />}
      {prepared && <CodeField />}
      {problem instanceof AdminApiError && problem.status === 422 ? (
        <Alert text={explainProblem(tSignIn, problem.problem)} />
      ) : (
        <ErrorMessage problem={problem} />
      )}
      <p class="button-row">
        <button type="submit" class="btn" aria-disabled={isBusy}>
          {prepared ? tSignIn('two_factor.verify') : t('cluster_totp.turn_on')}
        </button>
        {prepared && (
          <button type="button" class="btn ghost" onClick={() => setPrepared(null)}>
            {t('cancel')}
          </button>
        )}
      </p>
    </form>
  )
}

function NewCodes({ codes, onSaved }: { codes: readonly string[]; onSaved: () => void }) {
  const t = useSignInWords()
  return (
    <>
      <RecoveryCodes codes={codes} />
      <button type="button" class="btn align-start" onClick={onSaved}>
        {t('recovery.saved')}
      </button>
    </>
  )
}
