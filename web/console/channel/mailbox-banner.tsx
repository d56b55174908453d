import { formatFutureTime } from '../format-time.ts'
import { isAdmin } from '../permissions.ts'
import { useDesk } from '../use-screen.ts'
import { useAccountName } from './account-name.tsx'
import { describeOutages } from './broken-mailboxes.ts'
import { useOutages } from './use-outages.ts'
import { useChannelWords } from './words.ts'

/** Warns about each mailbox that cannot send or receive. */
export function BrokenMailboxBanner() {
  const banners = [...useOutages()].map(([mailbox, outages]) => {
    const outage = describeOutages(outages)
    return outage && <Banner key={mailbox} mailbox={mailbox} {...outage} />
  })
  return <>{banners}</>
}

function Banner({ mailbox, what, causes }: { mailbox: string } & NonNullable<ReturnType<typeof describeOutages>>) {
  const t = useChannelWords()
  const { me } = useDesk()
  const name = useAccountName(mailbox)
  return (
    <div class="banner broken-mailbox" role="status">
      <p>
        <b>{t(`mailbox.broken_${what}`, { name })}</b>
        {causes.map(({ cause, since_ms }) => (
          <span key={cause}> {t(`mailbox.since_${cause}`, { time: formatFutureTime(since_ms, t) })}</span>
        ))}
      </p>
      {isAdmin(me.role) && (
        <a class="btn small" href={`../admin/${location.search}#mail`}>
          {t('mailbox.fix')}
        </a>
      )}
    </div>
  )
}
