import { useEffect, useRef, useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { Alert } from '../../ui/alert.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { STATE_PREFIX } from './consent.ts'
import { isAuthorized } from './mailbox-presets.ts'
import { useMailboxWords } from './mailbox-words.ts'
import { ACCOUNTS_PATH, type Account, accountPath } from './platforms.ts'

const base64Url = (bytes: Uint8Array) =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '')
const randomText = () => base64Url(crypto.getRandomValues(new Uint8Array(32)))

export const useRedirectUri = () => `${useSite().api.nodes[0]}admin/`

/** Runs OAuth's authorization code flow with PKCE. `url` is the provider's consent page. */
export function MailboxSignIn({ account, url }: { account: Account; url: string }) {
  const t = useMailboxWords()
  const site = useSite()
  const redirect_uri = useRedirectUri()
  const { act, problem } = useAction()
  const [failure, setFailure] = useState<{ text: string; detail?: string | undefined } | null>(null)
  const channel = useRef<BroadcastChannel | null>(null)
  useEffect(() => () => channel.current?.close(), [])
  const finish = async (response: URLSearchParams, code_verifier: string) => {
    const fail = (detail?: string | null) =>
      setFailure({ text: t('mailbox.sign_in_failed'), detail: detail ?? undefined })
    const code = response.get('code')
    if (!code) return fail(response.get('error_description') ?? response.get('error'))
    const path = `${accountPath(account.name)}/authorize`
    const result = await slowRequest<SiteSchema<'ChannelTest'>>(site, 'POST', path, {
      code,
      redirect_uri,
      code_verifier,
    })
    if (!result.ok) fail(result.error)
    await site.refresh([ACCOUNTS_PATH])
  }
  const start = async () => {
    if (!crypto.subtle) return setFailure({ text: t('mailbox.needs_https') })
    // Browsers allow a new window only directly after the click.
    const popup = open('', '_blank', 'popup,width=520,height=680')
    setFailure(popup ? null : { text: t('mailbox.popup_blocked') })
    if (!popup) return
    const [state, verifier] = [STATE_PREFIX + randomText(), randomText()]
    const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(verifier))
    channel.current?.close()
    channel.current = new BroadcastChannel(state)
    channel.current.onmessage = ({ data }) => void act(() => finish(new URLSearchParams(String(data)), verifier))
    const challenge = { code_challenge: base64Url(new Uint8Array(hash)), code_challenge_method: 'S256' }
    popup.location.href = `${url}&${new URLSearchParams({ redirect_uri, state, ...challenge })}`
    popup.opener = null
  }
  return (
    <>
      <p>{t('mailbox.sign_in_hint', { address: account.fields.username || account.fields.address || '' })}</p>
      <p class="channel-buttons">
        <button type="button" class="btn small" onClick={() => void start()}>
          {t(account.fields.oauth === 'google' ? 'mailbox.sign_in_google' : 'mailbox.sign_in_microsoft')}
        </button>
        <span role="status">{isAuthorized(account) && <span class="tag">{t('mailbox.authorized')}</span>}</span>
      </p>
      <Alert text={failure?.text ?? null} detail={failure?.detail} />
      <ErrorMessage problem={problem} />
    </>
  )
}
