import { useEffect, useState } from 'preact/hooks'
import { loadAccount, saveLogin, ticketOf } from '../api/account.ts'
import { jsonRequest, type LoggedIn, requestOnce } from '../api/sign-in.ts'
import type { SsoFlow, SsoReturn } from '../api/sso-flow.ts'
import { requestAnyNode } from '../protocol/api.ts'
import { explain } from '../ui/sign-in/explain.ts'
import { SecondStep } from '../ui/sign-in/lazy-parts.ts'
import { Notice } from '../ui/sign-in/notice.tsx'
import { useSignInWords } from '../ui/sign-in/words.ts'

type Outcome = { ticket: string } | { failure: string } | 'linked'

/** Completes a single sign-on, and returns to the page that started it. */
export function FinishSso({ nodes, response }: { nodes: readonly string[]; response: SsoReturn }) {
  const t = useSignInWords()
  const { started, error } = response
  const [outcome, setOutcome] = useState<Outcome | null>(null)
  const leave = (hash = '') => {
    history.replaceState(null, '', (started?.returnTo ?? location.pathname) + hash)
    location.reload()
  }
  useEffect(() => {
    if (!started) return setOutcome({ failure: t('sign_in_error.no_flow') })
    if (error !== null) return setOutcome({ failure: t('sign_in_error.denied') })
    finish(nodes, started, response).then(
      () => (started.isLinking ? setOutcome('linked') : leave()),
      async cause => {
        const ticket = await ticketOf(cause)
        setOutcome(ticket ? { ticket } : { failure: await explain(t, cause) })
      },
    )
  }, [])
  if (!outcome) return null
  if (outcome === 'linked') {
    return (
      <Notice title={t('sso.linked')} text={t('sso.linked_hint')} button={t('security.continue')} onClick={leave} />
    )
  }
  if ('ticket' in outcome) {
    return <SecondStep nodes={nodes} ticket={outcome.ticket} onLogin={() => leave()} onBack={() => leave()} />
  }
  return (
    <Notice
      title={t(started?.isLinking ? 'sso.link_failed' : 'sign_in_error.title')}
      text={outcome.failure}
      button={t('sso.back')}
      onClick={() => leave(started?.link ? `#${started.link}` : '')}
    />
  )
}

/** Exchanges the provider's code for a login, which replaces the current one. Rejects with `ApiError`. */
async function finish(nodes: readonly string[], { flow, link, isLinking }: SsoFlow, { site, code, state }: SsoReturn) {
  const result = { flow, site, code, state, ...(link && { link }) }
  const own = { Authorization: `Bearer ${loadAccount()?.token}` }
  const { token } = await (isLinking
    ? requestOnce<LoggedIn>(nodes, 'me/sso', jsonRequest(result, 'PUT', own))
    : requestOnce<LoggedIn>(nodes, 'agents/login/sso', jsonRequest(result)))
  await saveLogin(nodes, token)
  if (isLinking) await requestAnyNode(nodes, 'me/logins/current', { method: 'DELETE', headers: own }).catch(() => {})
}
