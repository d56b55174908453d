import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type Outcome = SiteResponse<'WebhookTest'>

/** A button that sends a test event to a webhook, and the endpoint's response. */
export function WebhookTest({ webhookPath }: { webhookPath: string }) {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const [outcome, setOutcome] = useState<Outcome | null>(null)
  const send = async () => {
    setOutcome(null)
    setOutcome(await slowRequest<Outcome>(site, 'POST', `${webhookPath}/test`))
    await site.refresh([`${webhookPath}/deliveries`])
  }
  return (
    <>
      <button type="button" class="btn ghost small" onClick={() => void act(send)}>
        {t('webhook.test')}
      </button>
      <span role="status">
        {state === 'busy' && <span class="muted">{t('webhook.testing')}</span>}
        {outcome && <TestOutcome outcome={outcome} />}
      </span>
      <ErrorMessage problem={problem} />
    </>
  )
}

function TestOutcome({ outcome: { delivered, status, why, took_ms } }: { outcome: Outcome }) {
  const t = useWords()
  if (typeof status !== 'number') {
    return (
      <>
        <span class="tag danger">{t('webhook.test_no_response')}</span>{' '}
        <span class="muted" lang="en">
          {why}
        </span>
      </>
    )
  }
  return delivered ? (
    <span class="tag ok">{t('webhook.test_delivered', { status: String(status), n: took_ms })}</span>
  ) : (
    <span class="tag danger">{t('webhook.test_refused', { status: String(status) })}</span>
  )
}
