import type { Person } from '../../api/types.ts'
import { check } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { isPlatform } from '../../ui/channels.ts'
import { type ConsoleTranslator, useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { closeOpenMarks, toPlainText } from '../../ui/markdown-parser.ts'
import { memo } from '../../ui/memo.ts'
import { personName, visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { ChannelBadge } from '../channel/badge.tsx'
import { entryKey, type ListEntry } from '../desk/lists.ts'
import { slaStatus } from '../desk/sla.ts'
import type { Ticket } from '../desk/tickets.ts'
import { formatFutureTime, formatSla, formatTimestamp, formatWait } from '../format-time.ts'
import type { Undo } from '../screen.ts'
import { ReviewTag, SideTag, TicketNumber, TicketTag, UndeliveredTag } from '../ticket-tags.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import type { DisplayedEntry } from './keep-order.ts'
import { RowDetails } from './row-details.tsx'
import { useHasDraft } from './use-has-draft.ts'

/** At a site without an SLA, a longer wait is highlighted. */
const LATE_MS = 120_000
const PREVIEW_CHARS_MAX = 160
/** A row is narrow, so a search hit starts shortly before its first match. */
const HIT_LEAD_CHARS_MAX = 12

interface RowProps {
  entry: DisplayedEntry
  ticket: Ticket | undefined
  /** The number of the ticket into which this one was merged. */
  mergedInto: number | null | undefined
  /** A teammate who is writing a reply. */
  replying: string | undefined
  isActive: boolean
  isResolved: boolean
  isOnline: boolean
  /** Shows the rating's comment instead of the last message. */
  isRating: boolean
  hasDetails: boolean
  /** An email's row has no avatar and three lines, of which the subject is the second. */
  hasSubjectLine: boolean
  isCheckable: boolean
  /** Undefined while no row is checked. */
  isChecked: boolean | undefined
  onPress(entry: DisplayedEntry, isCheckable: boolean, event: MouseEvent): void
  at: number
  count: number
  now: number
}

export const Row = memo((props: RowProps) => {
  const { entry, isActive, isResolved, isRating, hasDetails, isCheckable, isChecked, onPress, at, count, now } = props
  const { hasSubjectLine } = props
  const t = useWords()
  const { people, me, hasSla } = useDesk()
  const { session, row, online, hit, isRemoved } = entry
  const hasDraft = useHasDraft(session) && !isActive && !row?.earlier
  const name = visitorName(row, session, t)
  const marks = row?.marks ?? props.ticket
  const awaitsCustomer = marks?.waiting && row?.state === 'snoozed'
  const since = row?.waitingSince ?? null
  const isWaiting = !isResolved && !isRemoved && !online
  const status = row && isWaiting ? slaStatus(row, now) : null
  // A snoozed row shows when the snooze ends, unless its response target is at risk.
  const sla = status === null || (status === 'on_track' && row?.state === 'snoozed') ? null : row?.sla
  const isLate = sla ? status !== 'on_track' : isWaiting && !hasSla && since !== null && now - since >= LATE_MS
  const isNew = Boolean(row?.unread) && !isResolved && !isRemoved
  const subject = marks?.subject ?? props.ticket?.subject
  const preview = previewText(entry, people, me.agent, t)
  const replying = props.replying && (
    <span class="replying truncate">{t('inbox.replying', { name: personName(people, props.replying) })}</span>
  )
  const tags = (
    <>
      {marks?.undelivered ? <UndeliveredTag marks={marks} /> : <TicketTag marks={marks} />}
      {/* A row has room for only one of these. */}
      {props.ticket?.turn === 'review' ? (
        <ReviewTag ticket={props.ticket} />
      ) : props.ticket?.side ? (
        <SideTag ticket={props.ticket} />
      ) : (
        row && !hasSubjectLine && <ChannelBadge channel={row.channel} />
      )}
      {row?.hasLeft && !props.isOnline && !isPlatform(row.channel) && (
        <span class="tag">{t('inbox.visitor_left')}</span>
      )}
      {hasDraft && <span class="draft-mark">{t('inbox.draft')}</span>}
    </>
  )
  const sender = (
    <b class="truncate" dir="auto">
      {name}
    </b>
  )
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the list handles the keys
    // biome-ignore lint/a11y/useFocusableInteractive: the list is one tab stop, see aria-activedescendant
    <div
      id={`row-${entryKey(entry)}`}
      class={`row ${hasSubjectLine ? 'email-row' : ''} ${isActive ? 'active' : ''} ${isNew ? 'new' : ''} ${isResolved ? 'done' : ''} ${isRemoved ? 'removed' : ''} ${isCheckable ? 'checkable' : ''}`}
      role="option"
      aria-selected={isActive}
      aria-checked={isCheckable ? isChecked : undefined}
      aria-setsize={count}
      aria-posinset={at}
      onClick={event => onPress(entry, isCheckable, event)}
    >
      {!hasSubjectLine && (
        <Avatar
          name={row?.name ?? session.slice(0, 2)}
          id={row?.email ?? row?.visitor ?? session}
          size={32}
          isOnline={props.isOnline}
        />
      )}
      {isCheckable && (
        <span class="check" title={t('bulk.select')} aria-hidden="true">
          <span>{isChecked && <Icon path={check} size={14} />}</span>
        </span>
      )}
      {hasSubjectLine ? (
        <span class="row-sender">
          {sender}
          {tags}
        </span>
      ) : (
        sender
      )}
      <span
        class={`row-time ${isLate ? 'late' : ''} ${status === 'breached' ? 'breached' : ''}`}
        title={sla ? t(`sla.${sla.target}`, { time: formatFutureTime(sla.due_ms, t, now) }) : undefined}
      >
        {sla
          ? formatSla(sla.due_ms, now, t)
          : awaitsCustomer
            ? t('ticket.waiting')
            : timeOf(entry, since, props.ticket?.received_ms, isResolved, now, t)}
      </span>
      {hasSubjectLine && (
        <span class="row-subject truncate" dir="auto">
          {/* A search result shows its match, and a shared list needs the third line for the owner. */}
          {hit ? <Snippet parts={hit.snippet} /> : subject || preview}
          {!hit && subject && hasDetails && <span class="row-preview"> · {preview}</span>}
        </span>
      )}
      {!(hasSubjectLine && hasDetails) && (
        <span class="row-preview truncate" dir="auto">
          {hit ? (
            <Snippet parts={hit.snippet} />
          ) : online ? (
            pageOf(entry)
          ) : isRating ? (
            commentOf(entry, people, t)
          ) : (
            replying || [!entry.mention && !hasSubjectLine && subject, preview].filter(Boolean).join(' · ')
          )}
        </span>
      )}
      <span class="row-badges">
        {props.isOnline && <span class="sr-only">{t('visitor.online')}</span>}
        <TicketNumber number={(row?.earlier ?? props.ticket)?.number} />
        {!hasSubjectLine && tags}
        {isNew && row && (
          <span class={hasSubjectLine ? 'sr-only' : 'count'}>
            <span aria-hidden="true">{row.unread}</span>
            <span class="sr-only">{t('inbox.unread', { n: row.unread })}</span>
          </span>
        )}
        {(isResolved || isRating) && row?.score && <span class="muted">{t('inbox.rated', { n: row.score })}</span>}
      </span>
      {hasDetails && row && (
        <RowDetails row={row} ticket={props.ticket} mergedInto={props.mergedInto} notice={hasSubjectLine && replying} />
      )}
    </div>
  )
})

function Snippet({ parts }: { parts: NonNullable<ListEntry['hit']>['snippet'] }) {
  const shorten = (text: string) => {
    const chars = Array.from(text)
    return chars.length > HIT_LEAD_CHARS_MAX ? `…${chars.slice(-HIT_LEAD_CHARS_MAX).join('')}` : text
  }
  return parts.map(({ text, found }, at) =>
    found ? <mark key={at}>{text}</mark> : at === 0 && parts.length > 1 ? shorten(text) : text,
  )
}

/** `received` is the date of a last email that was stored late, as by an import. */
function timeOf(
  { row, online }: ListEntry,
  since: number | null,
  received: number | undefined,
  isResolved: boolean,
  now: number,
  t: ConsoleTranslator,
): string {
  if (row?.state === 'snoozed' && row.snoozedUntil) return formatFutureTime(row.snoozedUntil, t, now)
  if (online) return formatTimestamp(online.since_ms, now, t)
  if (since !== null && !isResolved) {
    const start = Math.min(since, received ?? since)
    return now - start < 60_000 ? t('now') : formatWait(start, now, t)
  }
  // The ticket may have loaded before an agent's reply.
  const at = (!isResolved && row?.by !== 'agent' && received) || row?.at
  return at ? formatTimestamp(at, now, t) : ''
}

export function previewText(
  { row, mention }: ListEntry,
  people: readonly Person[],
  me: string,
  t: ConsoleTranslator,
): string {
  const note = mention?.note
  if (note?.from?.kind === 'agent') {
    return t('inbox.preview_other', {
      name: personName(people, note.from.id),
      text: toPlainText((note.text ?? '').slice(0, PREVIEW_CHARS_MAX), true),
    })
  }
  if (!row) return ''
  const text = row.text.slice(0, PREVIEW_CHARS_MAX)
  // Lists do not distinguish bots from other system authors.
  if (row.by === 'system') return toPlainText(closeOpenMarks(text))
  if (row.by !== 'agent') return text
  // Only a message that was unsent has neither text nor a file name.
  const plain = text ? toPlainText(text, true) : t('chat.recalled')
  if (row.author === me) return t('inbox.preview_own', { text: plain })
  return t('inbox.preview_other', { name: personName(people, row.author), text: plain })
}

/** Returns the rated agent's name and the visitor's comment. */
function commentOf({ row }: ListEntry, people: readonly Person[], t: ConsoleTranslator): string {
  const comment = row?.comment ? `“${row.comment.slice(0, PREVIEW_CHARS_MAX)}”` : t('inbox.no_comment')
  return [personName(people, row?.agent ?? null), comment].filter(Boolean).join(' · ')
}

function pageOf({ online }: ListEntry): string {
  const page = online?.visit?.trail.at(-1)
  return (page?.title || page?.url || '').slice(0, PREVIEW_CHARS_MAX)
}

/** Replaces a resolved or snoozed row while the action can be undone. */
export function UndoRow({ undo }: { undo: Undo }) {
  const t = useWords()
  const screen = useScreen()
  const number = undo.emailAfter !== undefined && screen.desk.tickets.get(undo.session)?.number
  const { items } = useStore(screen.desk.conversation(undo.session))
  const isSending = undo.emailAfter !== undefined && items.some(item => item.kind === 'message' && item.seq === null)
  const outcome = number ? t('action.sent_and_resolved', { number: String(number) }) : t(`action.${undo.outcome}`)
  return (
    <div class="undo">
      {!isSending && <Icon path={check} size={14} />}
      <span class="truncate" role="status">
        {isSending ? t('action.sending') : outcome}
        {!number && undo.name && <span class="muted"> · {undo.name}</span>}
      </span>
      <button type="button" class="btn small" onClick={() => screen.undo()}>
        {t('action.undo')}
        <kbd>Z</kbd>
      </button>
    </div>
  )
}

/** A placeholder for a row that has not loaded. */
export function RowSkeleton() {
  return (
    <div class="row skeleton-row">
      <span class="avatar" />
      <b>
        <i />
      </b>
      <span />
      <span class="row-preview">
        <i />
      </span>
    </div>
  )
}
