// Turns the events of a session, and what an agent has not sent yet, into what the log shows. Pure.
import type { ChannelLink } from '../../api/types.ts'
import { encryptionOf } from '../../protocol/end-to-end/events.ts'
import type { Bot, BotRecord, Delivery, Party, SendBody, SessionEvent } from '../../protocol/frames.ts'
import type { OutboxEntry } from '../../protocol/outbox.ts'
import type { FileInfo } from '../../protocol/state.ts'
import { fileInfo } from '../../protocol/timeline.ts'
import { findLast } from '../../ui/list.ts'

export type TimelineItem = MessageItem | ActivityItem

interface Item {
  /** Stays the same for as long as the item is there. */
  key: string
  /** Null until a node has it. */
  seq: number | null
  at: number
}

export interface MessageItem extends Item {
  kind: 'message' | 'note' | 'prompt'
  from: 'visitor' | 'agent' | 'system'
  /** The agent who said it. */
  agent: string | null
  /** As whom a trigger spoke. */
  name: string | null
  /** The bot that wrote it, and how it found this answer. */
  bot?: Bot
  record?: BotRecord
  text: string
  files: readonly FileInfo[]
  mentions: readonly string[]
  replyTo: number | null
  /** Set if it is end-to-end encrypted. */
  encryption?: 'decrypted' | 'unreadable'
  isEdited: boolean
  isRecalled: boolean
  reactions: readonly Reaction[]
  choices: readonly string[]
  /** Of the reader's own; null for others. */
  delivery: 'sending' | 'delivered' | 'read' | 'failed' | null
  /** The visitor's device has it. Until then, `delivered` only means that the server has stored it. */
  isReceived: boolean
  /** Set if it is sent through a messaging platform. */
  outbound?: Outbound
  failure: OutboxEntry['failure'] | null
}

export type Outbound = Omit<Delivery, 'of' | 'state'> & { state: Delivery['state'] | 'delivered' | 'read' }

export interface Reaction {
  emoji: string
  byAgent: boolean
  byVisitor: boolean
}

/** What was done beside writing. */
export interface ActivityItem extends Item {
  kind: 'happened'
  what:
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
  by: 'visitor' | 'agent' | 'system'
  agent: string | null
  /** Who had it before, when it was `assigned` without waiting in between. */
  before: string | null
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
  /** The node's address, for files. */
  base: string
  /** How far the visitor has read. */
  theirRead: number
  /** The last event that the visitor's device has received. */
  theirReceived?: number
  link?: ChannelLink | null | undefined
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

const HAPPENED = new Set<string>([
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

export function buildTimeline(facts: TimelineInput): TimelineItem[] {
  const items: TimelineItem[] = []
  const said = new Map<number, Mutable<MessageItem>>()
  let holder: string | null = null
  for (const event of facts.events) {
    const target = said.get(event.of ?? -1)
    // After a handoff, the only note that a bot adds is the summary.
    const handoff = event.bot && event.kind === 'note' ? lastHandoff(items) : undefined
    if (event.delivery) applyDelivery(said.get(event.delivery.of), event.delivery, facts)
    else if (event.bot?.record) addBotRecord(items, event, event.bot, event.bot.record)
    else if (handoff) handoff.summary = event.text ?? ''
    else if (event.kind === 'message' || event.kind === 'note' || event.kind === 'prompt' || event.kind === 'invited') {
      const item = toMessageItem(event, facts)
      said.set(event.seq, item)
      items.push(item)
    } else if (target) applyChange(target, event)
    else if (HAPPENED.has(event.kind)) {
      const what = event.kind as ActivityItem['what']
      const agent = event.agent ?? idOf(event.by ?? event.from)
      // Reopening and a handoff already imply that the conversation is queued.
      const isSaid = what === 'queued' && ['reopened', 'handoff'].includes(activityOf(items.at(-1)) ?? '')
      const isSame = (what === 'assigned' && agent === holder) || isSaid
      if (!isSame && !isIdentityAttribute(event))
        items.push(toActivityItem(event, what, agent, what === 'assigned' ? holder : null))
      if (what === 'assigned') holder = agent
      else if (['queued', 'closed', 'snoozed'].includes(what)) holder = null
    }
  }
  const waiting = [...facts.failed, ...facts.unsent].sort((a, b) => a.at - b.at)
  for (const entry of waiting) addUnsent(items, said, entry, facts)
  return items
}

/** The visitor's cursor can pass a message that failed or waits to be resent, so it counts only for sent ones. */
function applyDelivery(item: Mutable<MessageItem> | undefined, { of, ...delivery }: Delivery, facts: TimelineInput) {
  if (!item) return
  const state = of <= facts.theirRead ? 'read' : item.isReceived ? 'delivered' : 'sent'
  item.outbound = delivery.state === 'sent' ? { state } : delivery
}

const IDENTITY_ATTRIBUTES = ['user', 'name', 'email']

/** The server records these when a visitor signs in. The visitor panel already shows them. */
const isIdentityAttribute = ({ kind, name = '', by, from, bot }: SessionEvent) =>
  kind === 'attribute' && !bot && IDENTITY_ATTRIBUTES.includes(name) && (by ?? from)?.kind !== 'agent'

const activityOf = (item: TimelineItem | undefined) => (item?.kind === 'happened' ? item.what : undefined)

function lastHandoff(items: readonly TimelineItem[]): Handoff | undefined {
  const last = findLast(currentItems(items), item => activityOf(item) === 'handoff')
  return last?.kind === 'happened' ? last.handoff : undefined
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
    const isDetected = item.kind === 'happened' && item.what === 'attribute' && item.by === 'system'
    if (isDetected && item.event.whose !== 'visitor') entities.set(item.event.name ?? '', item.event.value)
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

function toMessageItem(
  event: SessionEvent,
  { me, base, theirRead, theirReceived = 0, link }: TimelineInput,
): Mutable<MessageItem> {
  const { seq, ts, text = '', attachments = [] } = event
  const from = event.from?.kind ?? 'system'
  const agent = idOf(event.from)
  const kind = event.kind === 'message' || event.kind === 'note' ? event.kind : 'prompt'
  // Other system messages may have come from the platform, and are not sent back to it.
  const isOutbound = link && kind !== 'note' && (agent || event.bot || link.queued.includes(seq))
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
    delivery: agent !== me || kind === 'note' ? null : seq <= theirRead ? 'read' : 'delivered',
    isReceived: seq <= Math.max(theirReceived, theirRead),
    ...(isOutbound && { outbound: { state: 'queued' } }),
    failure: null,
  }
}

const toActivityItem = (event: SessionEvent, what: ActivityItem['what'], agent: string | null, before: string | null) =>
  ({
    kind: 'happened',
    key: `s${event.seq}`,
    seq: event.seq,
    at: event.ts,
    what,
    by: (event.by ?? event.from)?.kind ?? 'system',
    agent,
    before: before === agent ? null : before,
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

/** What is done beside writing is shown as if a node had done it. */
function changeOf({ edit, recall, react }: SendBody): Pick<SessionEvent, 'kind' | 'of'> | null {
  if (edit) return { kind: 'edited', ...edit }
  if (recall) return { kind: 'recalled', ...recall }
  return react ? { kind: 'reaction', ...react } : null
}

function addUnsent(
  items: TimelineItem[],
  said: Map<number, Mutable<MessageItem>>,
  entry: OutboxEntry,
  facts: TimelineInput,
) {
  const { body, cid, at, files = [], failure } = entry
  const done = changeOf(body)
  const target = said.get(done?.of ?? -1)
  if (done && target)
    applyChange(target, { session: '', seq: 0, ts: at, from: { kind: 'agent', id: facts.me }, ...done })
  const text = body.note?.text ?? body.text
  if (text === undefined || done) return
  const kind = body.note ? 'note' : 'message'
  // The event of a message may come before the answer to its request.
  const isThere = items.some(
    item => item.kind === kind && item.agent === facts.me && item.at >= at && item.text === text && !failure,
  )
  if (isThere) return
  items.push({
    kind,
    key: cid,
    seq: null,
    at,
    from: 'agent',
    agent: facts.me,
    name: null,
    text,
    files: files.map(file => fileInfo(facts.base, file)),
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
