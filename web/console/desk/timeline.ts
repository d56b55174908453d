// Pure functions that turn a session's events and the agent's unsent messages into the items of the log.
import type { ChannelLink } from '../../api/types.ts'
import { encryptionOf } from '../../protocol/end-to-end/events.ts'
import type { Bot, BotRecord, Delivery, Party, SendBody, SessionEvent } from '../../protocol/frames.ts'
import type { OutboxEntry } from '../../protocol/outbox.ts'
import type { FileInfo } from '../../protocol/state.ts'
import { fileInfo } from '../../protocol/timeline.ts'
import { findLast } from '../../ui/list.ts'

export type TimelineItem = MessageItem | ActivityItem

interface Item {
  /** Stable for the lifetime of the item. */
  key: string
  /** Null until the server has stored it. */
  seq: number | null
  at: number
}

export interface MessageItem extends Item {
  kind: 'message' | 'note' | 'prompt'
  from: 'visitor' | 'agent' | 'system'
  /** The agent who wrote it. */
  agent: string | null
  /** The sender name that a trigger used. */
  name: string | null
  /** The bot that wrote it, and how it found this answer. */
  bot?: Bot
  record?: BotRecord
  text: string
  /** Lines that were removed from an email along with its quotation. */
  trimmed?: string
  files: readonly FileInfo[]
  mentions: readonly string[]
  replyTo: number | null
  /** Set if it is end-to-end encrypted. */
  encryption?: 'decrypted' | 'unreadable'
  isEdited: boolean
  isRecalled: boolean
  reactions: readonly Reaction[]
  choices: readonly string[]
  /** Set only for this agent's own messages. */
  delivery: 'sending' | 'delivered' | 'read' | 'failed' | null
  /** Whether the visitor's device has received it. Until then, `delivered` only means that the server has stored it. */
  isReceived: boolean
  /** Set if the node has queued it for a mailbox or a messaging platform, or has reported the result. */
  outbound?: Outbound
  /** Set for a chat reply that is emailed, or should have been. */
  emailed?: Omit<Delivery, 'of'> & { at: number }
  /** Set for an agent's message that the visitor has not read. */
  isUnread?: true
  /** When it was last queued again after a failure. */
  resentAt?: number
  /** The detail of a bounce after which the email was resent to only some recipients. */
  resentAfter?: string | undefined
  failure: OutboxEntry['failure'] | null
}

export type Outbound = Omit<Delivery, 'of' | 'state'> & { state: Delivery['state'] | 'delivered' | 'read' }

export interface Reaction {
  emoji: string
  byAgent: boolean
  byVisitor: boolean
}

const TICKET_NOTES = [
  'merged_away',
  'merged_here',
  'merge_undone',
  'linked',
  'linked_email',
  'side_started',
  'new_customer',
] as const
/** A note that the server writes in English, and names in its `cid`. */
type TicketNote = (typeof TICKET_NOTES)[number]

const ticketNoteOf = ({ kind, from, cid }: SessionEvent) =>
  kind === 'note' && from?.kind === 'system' ? TICKET_NOTES.find(note => cid === `$${note}`) : undefined

/** An event other than a message, such as an assignment. */
export interface ActivityItem extends Item {
  kind: 'activity'
  activity:
    | 'assigned'
    | 'queued'
    | 'closed'
    | 'snoozed'
    | 'reopened'
    | 'label'
    | 'attribute'
    | 'rated'
    | 'merged'
    | 'declined'
    | 'handoff'
    | TicketNote
  by: 'visitor' | 'agent' | 'system'
  agent: string | null
  /** The previous agent, if the conversation was transferred without passing through the queue. */
  previousAgent: string | null
  event: SessionEvent
  /** Set for `handoff`. */
  handoff?: Handoff
}

/** What an agent needs to know to continue after a bot. */
export interface Handoff {
  bot: Bot
  record: BotRecord
  /** Null if there was none, or it is not loaded. */
  question: string | null
  /** Written by the bot's LLM, and added a few seconds after the handoff. */
  summary?: string
  /** The conversation attributes that were detected before the handoff. */
  entities: readonly { name: string; value: string }[]
}

export interface TimelineInput {
  events: readonly SessionEvent[]
  unsent: readonly OutboxEntry[]
  failed: readonly OutboxEntry[]
  me: string
  /** The node's base URL, for file URLs. */
  base: string
  /** The last event that the visitor has read. */
  visitorRead: number
  /** The last event that the visitor's device has received. */
  visitorReceived?: number
  link?: ChannelLink | null | undefined
  /** The last event at the time when `link` was read. */
  linkHead?: number
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

const ACTIVITY_KINDS = new Set<string>([
  'assigned',
  'queued',
  'closed',
  'snoozed',
  'reopened',
  'label',
  'attribute',
  'rated',
  'merged',
  'declined',
])

const SILENT_MARKS = ['$unread', '$left', '$linked']

export function buildTimeline(input: TimelineInput): TimelineItem[] {
  const items: TimelineItem[] = []
  const messages = new Map<number, Mutable<MessageItem>>()
  let assignee: string | null = null
  let lastRecall: SessionEvent | undefined
  for (const event of withoutRecalledOmissions(input.events)) {
    const target = messages.get(event.of ?? -1)
    // After a handoff, the only note that a bot adds is the summary.
    const handoff = event.bot && event.kind === 'note' ? lastHandoff(items) : undefined
    const trimmedEmail = messages.get(trimmedSeq(event))
    const ticketNote = ticketNoteOf(event)
    if (event.kind === 'recalled') lastRecall = event
    if (event.delivery) applyDelivery(messages.get(event.delivery.of), event.delivery, event, input)
    else if (event.bot?.record) addBotRecord(items, event, event.bot, event.bot.record)
    else if (trimmedEmail) trimmedEmail.trimmed = (event.text ?? '').replace(/^.*\n/, '')
    else if (ticketNote) items.push(toActivityItem(event, ticketNote, null, null))
    else if (handoff) handoff.summary = event.text ?? ''
    else if (event.kind === 'message' || event.kind === 'note' || event.kind === 'prompt' || event.kind === 'invited') {
      const item = toMessageItem(event, input)
      messages.set(event.seq, item)
      items.push(item)
    } else if (target) applyChange(target, event)
    else if (ACTIVITY_KINDS.has(event.kind)) {
      const activity = event.kind as ActivityItem['activity']
      // The server reopens a ticket whose answer is undone. The agent who undid it is the cause.
      const undo = activity === 'reopened' && lastRecall?.seq === event.seq - 1 ? lastRecall : undefined
      const agent = event.agent ?? idOf(event.by ?? event.from) ?? idOf(undo?.from)
      // Reopening and a handoff already imply that the conversation is queued.
      const isImplied = activity === 'queued' && ['reopened', 'handoff'].includes(activityOf(items.at(-1)) ?? '')
      // Waiting for the customer is a status followed by a snooze, whose end has no meaning.
      const previous = items.at(-1)
      const isWait = activity === 'snoozed' && previous?.kind === 'activity' && previous.event.name === '$status'
      const isSilentMark = SILENT_MARKS.includes(event.name ?? '') || (event.name === '$undelivered' && !event.value)
      const isHidden = isWait || (activity === 'attribute' && isSilentMark)
      const isRedundant = (activity === 'assigned' && agent === assignee) || isImplied || isHidden
      // A comment or a new score replaces the conversation's rating.
      const isSameRating = (item: TimelineItem) =>
        item.kind === 'activity' && item.activity === 'rated' && item.event.conversation === event.conversation
      const replaced = activity === 'rated' ? items.findIndex(isSameRating) : -1
      if (replaced >= 0) items.splice(replaced, 1)
      if (!isRedundant && !isIdentityAttribute(event))
        items.push(toActivityItem(event, activity, agent, activity === 'assigned' ? assignee : null))
      if (activity === 'assigned') assignee = agent
      else if (['queued', 'closed', 'snoozed'].includes(activity)) assignee = null
    }
  }
  const waiting = [...input.failed, ...input.unsent].sort((a, b) => a.at - b.at)
  for (const entry of waiting) addUnsent(items, messages, entry, input)
  // They are removed last, because a handoff card lists the conversation's attributes.
  return items.filter(item => !isIntegrationUpdate(item))
}

/** The visitor panel shows the current value. Names with `$` are ticket fields, and email cards handle the subject. */
function isIntegrationUpdate(item: TimelineItem): boolean {
  if (item.kind !== 'activity' || item.activity !== 'attribute') return false
  const { name = '', by, from, bot } = item.event
  return (by ?? from)?.kind === 'system' && !bot && !name.startsWith('$') && name !== 'subject'
}

/** The server empties the note about what was left out of a recalled email, but sends no event for that note. */
function withoutRecalledOmissions(events: readonly SessionEvent[]): SessionEvent[] {
  const cids = new Set(events.filter(({ kind }) => kind === 'recalled').map(({ of }) => `omitted-${of}`))
  return events.filter(({ kind, from, cid = '' }) => !(kind === 'note' && from?.kind === 'system' && cids.has(cid)))
}

/** The seq of the email whose trimmed lines this note has below its heading, or -1. */
const trimmedSeq = ({ kind, from, cid = '' }: SessionEvent) =>
  kind === 'note' && from?.kind === 'system' ? Number(/^trimmed-(\d+)$/.exec(cid)?.[1] ?? -1) : -1

/** Read receipts apply only to sent messages, because the visitor's cursor also passes failed and queued ones. */
function applyDelivery(
  item: Mutable<MessageItem> | undefined,
  { of, ...delivery }: Delivery,
  { seq, ts: at }: SessionEvent,
  input: TimelineInput,
) {
  if (!item) return
  if (!input.link) {
    // In a chat, the event is about the reply's email, which a visitor who has read the reply no longer needs.
    if (delivery.state === 'sent' || of > input.visitorRead) item.emailed = { ...delivery, at }
    else delete item.emailed
    return
  }
  if (delivery.state === 'queued') item.resentAt = at
  if (delivery.state === 'queued' && item.outbound?.reason === 'some_recipients')
    item.resentAfter = item.outbound.detail
  const state = of <= input.visitorRead ? 'read' : item.isReceived ? 'delivered' : 'sent'
  item.outbound = delivery.state === 'sent' ? { state, ...(delivery.detail && { detail: delivery.detail }) } : delivery
  if (delivery.state === 'queued' && !isQueued(of, seq, input)) delete item.outbound
}

/**
 * Whether the message `of` still waits, given the event `since` that may have queued it. A missing delivery event proves
 * nothing: imported messages, for example, never get one. Only an event that is newer than the node's list is trusted.
 */
const isQueued = (of: number, since: number, { link, linkHead = 0 }: TimelineInput) =>
  link && (since > linkHead || link.queued.includes(of))

const IDENTITY_ATTRIBUTES = ['user', 'name', 'email']

/** The server records these when a visitor signs in. The visitor panel already shows them. */
const isIdentityAttribute = ({ kind, name = '', by, from, bot }: SessionEvent) =>
  kind === 'attribute' && !bot && IDENTITY_ATTRIBUTES.includes(name) && (by ?? from)?.kind !== 'agent'

const activityOf = (item: TimelineItem | undefined) => (item?.kind === 'activity' ? item.activity : undefined)

function lastHandoff(items: readonly TimelineItem[]): Handoff | undefined {
  const last = findLast(currentItems(items), item => activityOf(item) === 'handoff')
  return last?.kind === 'activity' ? last.handoff : undefined
}

/** The items since the last conversation ended. */
const currentItems = (items: readonly TimelineItem[]) => items.slice(items.map(activityOf).lastIndexOf('closed') + 1)

/** A bot's record is stored as a note. It is shown below the answer that it describes, or as a handoff card. */
function addBotRecord(items: TimelineItem[], event: SessionEvent, { id, name }: Bot, record: BotRecord) {
  const current = currentItems(items)
  const answer = findLast(items, item => item.kind === 'message' && item.bot !== undefined)
  const isAfterQuestion = (answer?.seq ?? 0) > (record.question_seq ?? 0)
  if (answer?.kind === 'message' && isAfterQuestion) answer.record ??= record
  if (!record.handoff) return
  if (activityOf(items.at(-1)) === 'queued') items.pop()
  const question = current.find(({ seq }) => seq === record.question_seq)
  const entities = new Map<string, string | undefined>()
  for (const item of current) {
    const isDetected = item.kind === 'activity' && item.activity === 'attribute' && item.by === 'system'
    if (isDetected && item.event.whose !== 'visitor' && !item.event.name?.startsWith('$'))
      entities.set(item.event.name ?? '', item.event.value)
  }
  const handoff = {
    bot: { id, name },
    record,
    question: question?.kind === 'message' ? question.text || (question.files[0]?.name ?? null) : null,
    entities: [...entities].flatMap(([name, value]) => (value ? [{ name, value }] : [])),
  }
  items.push({ ...toActivityItem(event, 'handoff', null, null), handoff })
}

const idOf = (party: Party | undefined) => (party?.kind === 'agent' ? party.id : null)

function toMessageItem(event: SessionEvent, input: TimelineInput): Mutable<MessageItem> {
  const { me, base, visitorRead, visitorReceived = 0 } = input
  const { seq, ts, text = '', attachments = [] } = event
  const from = event.from?.kind ?? 'system'
  const agent = idOf(event.from)
  const kind = event.kind === 'message' || event.kind === 'note' ? event.kind : 'prompt'
  // Other system messages may have come from the platform, and are not sent back to it.
  const isOutbound = kind !== 'note' && isQueued(seq, agent || event.bot ? seq : 0, input)
  return {
    kind,
    key: `s${seq}`,
    seq,
    at: ts,
    from,
    agent,
    name: event.name ?? null,
    ...(event.bot && { bot: event.bot }),
    ...encryptionOf(event),
    text,
    files: attachments.map(file => fileInfo(base, file)),
    mentions: event.mentions ?? [],
    replyTo: event.reply_to ?? null,
    isEdited: false,
    isRecalled: text === '' && attachments.length === 0,
    reactions: [],
    choices: event.choices ?? [],
    delivery: agent !== me || kind === 'note' ? null : seq <= visitorRead ? 'read' : 'delivered',
    isReceived: seq <= Math.max(visitorReceived, visitorRead),
    ...(agent && kind === 'message' && seq > visitorRead && { isUnread: true }),
    ...(isOutbound && { outbound: { state: 'queued' } }),
    failure: null,
  }
}

const toActivityItem = (
  event: SessionEvent,
  activity: ActivityItem['activity'],
  agent: string | null,
  previousAgent: string | null,
) =>
  ({
    kind: 'activity',
    key: `s${event.seq}`,
    seq: event.seq,
    at: event.ts,
    activity,
    by: (event.by ?? event.from)?.kind ?? 'system',
    agent,
    previousAgent: previousAgent === agent ? null : previousAgent,
    event,
  }) satisfies ActivityItem

function applyChange(item: Mutable<MessageItem>, { kind, text = '', emoji = '', on, from }: SessionEvent) {
  // The server erases the text of a note's earlier edits.
  if (kind === 'edited') Object.assign(item, { text: text || item.text, isEdited: true })
  else if (kind === 'recalled') Object.assign(item, { text: '', files: [], isRecalled: true })
  else if (kind === 'reaction') {
    const whose = from?.kind === 'visitor' ? 'byVisitor' : 'byAgent'
    const known = item.reactions.find(each => each.emoji === emoji) ?? { emoji, byAgent: false, byVisitor: false }
    const changed = { ...known, [whose]: on !== false }
    const others = item.reactions.filter(each => each !== known)
    item.reactions = changed.byAgent || changed.byVisitor ? [...others, changed] : others
  }
}

/** Converts an unsent edit, recall or reaction to its event, so that it is shown immediately. */
function changeOf({ edit, recall, react }: SendBody): Pick<SessionEvent, 'kind' | 'of'> | null {
  if (edit) return { kind: 'edited', ...edit }
  if (recall) return { kind: 'recalled', ...recall }
  return react ? { kind: 'reaction', ...react } : null
}

function addUnsent(
  items: TimelineItem[],
  messages: Map<number, Mutable<MessageItem>>,
  entry: OutboxEntry,
  input: TimelineInput,
) {
  const { body, cid, at, files = [], failure } = entry
  const change = changeOf(body)
  const target = messages.get(change?.of ?? -1)
  if (change && target)
    applyChange(target, { session: '', seq: 0, ts: at, from: { kind: 'agent', id: input.me }, ...change })
  const text = body.note?.text ?? body.text
  if (text === undefined || change) return
  const kind = body.note ? 'note' : 'message'
  // A message's event can arrive before the response to its request.
  const hasArrived = items.some(
    item => item.kind === kind && item.agent === input.me && item.at >= at && item.text === text && !failure,
  )
  if (hasArrived) return
  items.push({
    kind,
    key: cid,
    seq: null,
    at,
    from: 'agent',
    agent: input.me,
    name: null,
    text,
    files: files.map(file => fileInfo(input.base, file)),
    mentions: body.note?.mentions ?? [],
    replyTo: body.reply_to ?? null,
    isEdited: false,
    isRecalled: false,
    reactions: [],
    choices: [],
    delivery: failure ? 'failed' : 'sending',
    isReceived: false,
    failure: failure ?? null,
  })
}
