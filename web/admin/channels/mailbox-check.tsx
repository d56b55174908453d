import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useMailboxWords } from './mailbox-words.ts'
import { ACCOUNTS_PATH, type Account, accountPath } from './platforms.ts'
import { LastError } from './status.tsx'

const TONES = { works: 'ok', signed_in: 'warn', not_tested: 'warn', failed: 'danger' } as const

/** Sends an email to the mailbox, and shows the results for receiving and sending. */
export function MailboxCheck({ account }: { account: Account }) {
  const t = useMailboxWords()
  const site = useSite()
  const [result, setResult] = useState<SiteSchema<'ChannelTest'> | null>(null)
  const { act, problem, state } = useAction()
  const test = async () => {
    setResult(null)
    const body = { public_url: site.api.nodes[0], send_email: true }
    setResult(await slowRequest<SiteSchema<'ChannelTest'>>(site, 'POST', `${accountPath(account.name)}/test`, body))
    await site.refresh([ACCOUNTS_PATH])
  }
  return (
    <>
      <p>{t('mailbox.test_hint')}</p>
      <p class="channel-buttons">
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void act(test)}>
          {t('mailbox.test')}
        </button>
      </p>
      <div role="status" class="channel-row">
        {state === 'busy' && <p>{t('mailbox.testing')}</p>}
        {(['receiving', 'sending'] as const).map(direction => {
          const check = result?.[direction]
          return (
            check && (
              <p key={direction}>
                <b>{t(`mailbox.${direction}`)}</b>{' '}
                <span class={`tag ${TONES[check.state]}`}>{t(`mailbox.state.${check.state}`)}</span>{' '}
                <span lang="en">{check.detail}</span>
              </p>
            )
          )
        })}
      </div>
      {!result && <LastError account={account} />}
      <ErrorMessage problem={problem} />
    </>
  )
}
