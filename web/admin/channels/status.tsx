import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { Alert } from '../../ui/alert.tsx'
import { timeFormats } from '../../ui/times.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { TextField } from '../components/form.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { needsSignIn } from './mailbox-presets.ts'
import { ACCOUNTS_PATH, type Account, accountPath } from './platforms.ts'
import { findingKey, isFailing, lastMessage } from './status-texts.ts'
import { useChannelWords } from './words.ts'

export function LastMessage({ account }: { account: Account }) {
  const t = useChannelWords()
  const { key, at_ms } = lastMessage(account)
  return <p class="muted">{t(key, { time: at_ms ? timeFormats(t.locale).ago(at_ms, t('now')) : '' })}</p>
}

/** The tags of an account that is off, fails, or has lost messages. */
export function ProblemTags({ account }: { account: Account }) {
  const t = useChannelWords()
  const { on, failures, left_out } = account
  return (
    <>
      {!on && <span class="tag warn">{t('channel_account.off')}</span>}
      {on && isFailing(account) && <span class="tag danger">{t('channel_account.failing')}</span>}{' '}
      {failures.length > 0 && (
        <span class="tag danger">{t('channel_account.failed_count', { n: failures.length })}</span>
      )}{' '}
      {left_out?.length > 0 && <span class="tag">{t('channel_account.left_out_count', { n: left_out.length })}</span>}
    </>
  )
}

export function AccountProblems({ account }: { account: Account }) {
  return (
    <>
      <SignInWarning account={account} />
      <LastError account={account} />
      <RefusedCallbacks account={account} />
    </>
  )
}

function RefusedCallbacks({ account: { refused_callbacks: refused } }: { account: Account }) {
  const t = useChannelWords()
  if (!refused) return null
  const ago = (at_ms: number) => timeFormats(t.locale).ago(at_ms, t('now'))
  return (
    <p class="hint error">
      {t('channel_account.refused', { n: refused.count, first: ago(refused.since_ms), last: ago(refused.at_ms) })}
    </p>
  )
}

export function SignInWarning({ account }: { account: Account }) {
  const t = useChannelWords()
  return needsSignIn(account) ? <p class="hint error">{t('channel_account.signed_out')}</p> : null
}

export function LastError({ account: { error } }: { account: Account }) {
  const t = useChannelWords()
  if (!error) return null
  return (
    <p class="hint error">
      {t('channel_account.error', { time: timeFormats(t.locale).ago(error.at_ms, t('now')) })}{' '}
      <span lang="en">{error.detail}</span>
    </p>
  )
}

/** `onPick` receives the WeCom account that the admin chooses from the test's result. */
export function ConnectionTest({ account, onPick }: { account: Account; onPick: (open_kfid: string) => void }) {
  const t = useChannelWords()
  const site = useSite()
  const [result, setResult] = useState<SiteSchema<'ChannelTest'> | null>(null)
  // Telegram's test replaces another webhook only with the token. The field appears after a failure.
  const [botToken, setBotToken] = useState<string | null>(null)
  const { act, problem, state } = useAction()
  const test = async () => {
    setResult(null)
    const body = { public_url: site.api.nodes[0], ...(botToken && { bot_token: botToken }) }
    const tested = await slowRequest<SiteSchema<'ChannelTest'>>(site, 'POST', `${accountPath(account.name)}/test`, body)
    setResult(tested)
    setBotToken(!tested.ok && account.platform === 'telegram' ? '' : null)
    await site.refresh([ACCOUNTS_PATH])
  }
  const missing = result?.missing ?? []
  const isExplained = missing.some(finding => finding.is_required)
  const hasFailed = result !== null && !result.ok
  return (
    <>
      {botToken !== null && (
        <TextField
          label={t('credential.bot_token')}
          type="password"
          autocomplete="new-password"
          value={botToken}
          onText={setBotToken}
        />
      )}
      <p class="channel-buttons">
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void act(test)}>
          {t('channel_account.test')}
        </button>
        <span role="status">
          {state === 'busy'
            ? t('channel_account.testing')
            : result?.ok && <span class="tag ok">{t('channel_account.test_passed')}</span>}
        </span>
      </p>
      <Alert
        text={hasFailed ? t('channel_account.test_failed') : null}
        detail={isExplained ? undefined : (result?.error ?? undefined)}
      />
      {missing.length > 0 && (
        <ul class="channel-findings">
          {missing.map(({ code, detail, is_required }) => {
            const key = findingKey(code)
            return (
              <li key={code}>
                <span class={`tag ${is_required ? 'danger' : 'warn'}`}>
                  {t(is_required ? 'channel_account.required' : 'channel_account.recommended')}
                </span>{' '}
                {key ? t(key) : <span lang="en">{detail}</span>}
              </li>
            )
          })}
        </ul>
      )}
      <p class="channel-buttons">
        {Object.entries((hasFailed && result.accounts) || {}).map(([id, name]) => (
          <button key={id} type="button" class="btn small" onClick={() => onPick(id)}>
            {t('channel_account.use', { name: name || id })}
          </button>
        ))}
      </p>
      {!hasFailed && <LastError account={account} />}
      <ErrorMessage problem={problem} />
    </>
  )
}

export function Failures({ account: { failures } }: { account: Account }) {
  const t = useChannelWords()
  const site = useSite()
  const { act, problem } = useAction()
  const resend = (session: string, seq: number) =>
    act(() => site.write('POST', `conversations/${session}/resend`, { seq }, { changes: [ACCOUNTS_PATH] }))
  if (failures.length === 0) return null
  return (
    <div class="channel-failures">
      <h3>{t('channel_account.failures')}</h3>
      <ErrorMessage problem={problem} />
      <ul class="rows">
        {failures.map(({ session, seq, at_ms, detail }) => (
          <li key={`${session} ${seq}`}>
            <div>
              <p lang="en">{detail}</p>
              <span class="muted">{timeFormats(t.locale).ago(at_ms, t('now'))}</span>
            </div>
            <span class="channel-buttons">
              <a class="btn ghost small" href={`../console/#all/${session}/${seq}`} target="_blank" rel="noopener">
                {t('channel_account.open')}
              </a>
              <button type="button" class="btn small" onClick={() => void resend(session, seq)}>
                {t('channel_account.resend')}
              </button>
            </span>
          </li>
        ))}
      </ul>
    </div>
  )
}
