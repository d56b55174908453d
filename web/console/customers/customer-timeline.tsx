import { sanitizeName } from '../../ui/text.ts'
import { channelName } from '../list/chips.ts'
import { ConversationHistory } from './conversation-history.tsx'
import type { Timeline } from './use-person.ts'
import { useCustomerWords } from './words.ts'

interface Props {
  timeline: Timeline
  /** The sessions that were merged into the customer. */
  merged: readonly string[]
  onMore(): void
}

/** A customer's conversations on all channels, most recently active first. */
export function CustomerTimeline({ timeline: { sessions, next }, merged, onMore }: Props) {
  const t = useCustomerWords()
  if (sessions.length === 0) return <p class="muted">{t('customers.no_conversations')}</p>
  return (
    <>
      {sessions.map(({ session, channel, ticket, is_foreign }) => {
        const parts = [
          channelName(channel, t),
          ticket?.number && `#${ticket.number}`,
          sanitizeName(ticket?.subject ?? ''),
          is_foreign && t('customers.foreign'),
          merged.includes(session) && t('customers.merged'),
        ]
        return <ConversationHistory key={session} session={session} title={parts.filter(Boolean).join(' · ')} />
      })}
      {next && (
        <button type="button" class="btn small" onClick={onMore}>
          {t('visitor.show_more')}
        </button>
      )}
    </>
  )
}
