import { Code } from '../components/code.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useMailboxWords } from './mailbox-words.ts'
import { ACCOUNTS_PATH, type Account, accountPath } from './platforms.ts'

interface SenderTestProps {
  account: Account
  onTrust: (authserv: string) => Promise<void>
}

/** Asks for an email from outside, and proposes the mail server that checked its sender as the trusted one. */
export function SenderTest({ account, onTrust }: SenderTestProps) {
  const t = useMailboxWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const { sender_test: test, fields } = account
  const start = async () => {
    const body = { public_url: site.api.nodes[0], test_sender: true }
    await slowRequest(site, 'POST', `${accountPath(account.name)}/test`, body)
    await site.refresh([ACCOUNTS_PATH])
  }
  const found = test?.arrived ? test.authserv : null
  const proposed = found !== fields.trusted_authserv && found
  const nameOf = (authserv: string) => (authserv === 'topmost' ? t('mailbox.own_server') : authserv)
  return (
    <>
      <div role="status" class="channel-row">
        <p>
          {fields.trusted_authserv
            ? t('mailbox.senders_trusted', { server: nameOf(fields.trusted_authserv) })
            : t('mailbox.senders_unknown')}
        </p>
        {test && !test.arrived && <p>{t('mailbox.senders_send', { address: fields.address ?? '' })}</p>}
        {test?.arrived && (
          <p>
            <span class={`tag ${found ? 'ok' : 'warn'}`}>{t('mailbox.senders_arrived')}</span>{' '}
            {!found && t('mailbox.senders_none')}
            {proposed && t('mailbox.senders_found', { server: nameOf(proposed) })}
          </p>
        )}
      </div>
      {test && !test.arrived && <Code text={test.subject} label={t('mailbox.senders_subject')} />}
      <p class="channel-buttons">
        {proposed && (
          <button
            type="button"
            class="btn small primary"
            aria-disabled={state === 'busy'}
            onClick={() => void act(() => onTrust(proposed))}
          >
            {t('mailbox.senders_trust')}
          </button>
        )}
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void act(start)}>
          {t(test ? 'mailbox.senders_again' : 'mailbox.senders_test')}
        </button>
      </p>
      <ErrorMessage problem={problem} />
    </>
  )
}
