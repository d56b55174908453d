import { needsSignIn } from '../channels/mailbox-presets.ts'
import { type Account, titleOf } from '../channels/platforms.ts'
import { AccountProblems, ProblemTags } from '../channels/status.tsx'
import { isFailing } from '../channels/status-texts.ts'
import type { MailSettings } from './settings.ts'
import { useEmailWords } from './words.ts'

/** `settings` is null while it loads. */
export function MailboxRow({ account, settings }: { account: Account; settings: MailSettings | null }) {
  const t = useEmailWords()
  const isWorking = account.on && !isFailing(account) && !needsSignIn(account)
  const sends = Boolean(account.fields.smtp_server || settings?.built_in)
  return (
    <div class="channel-row">
      <p>
        <b dir="auto">{titleOf(account)}</b>{' '}
        {settings?.mailbox === account.name && <span class="tag">{t('mail.default')}</span>}{' '}
        {settings && isWorking && (
          <span class={sends ? 'tag' : 'tag warn'}>{t(sends ? 'mail.receives_and_sends' : 'mail.receives')}</span>
        )}{' '}
        <ProblemTags account={account} />
      </p>
      <p class="muted">{account.fields.address}</p>
      <AccountProblems account={account} />
    </div>
  )
}

/** The node's own mail server, if it has one. */
export function BuiltInAccount({ settings: { built_in, mailbox } }: { settings: MailSettings }) {
  const t = useEmailWords()
  if (!built_in) return null
  return (
    <div class="channel-row">
      <p>
        <b>{t('mail.built_in')}</b> {!mailbox && <span class="tag">{t('mail.default')}</span>}{' '}
        <span class="tag ok">{t('mail.sends')}</span>
      </p>
      <p class="muted">{built_in}</p>
      <p class="hint">{t('mail.built_in_hint')}</p>
    </div>
  )
}
