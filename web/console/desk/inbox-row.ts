// Builds inbox rows, which summarize one conversation for a list.

import type { ConversationView } from '../../api/types.ts'
import type { LineView, SessionState } from '../../protocol/agent-frames.ts'
import type { SessionEvent } from '../../protocol/frames.ts'
import { isTicket } from './ownership.ts'
import { type Marks, marksOf } from './tickets.ts'

export interface InboxRow {
  session: string
  visitor: string
  /** The customer's name, or else the one that the visitor has given. */
  name: string | null
  email: string | null
  state: SessionState
  /** The current or last assigned agent. */
  agent: string | null
  team: string | null
  labels: readonly string[]
  channel: string
  /** The text, author and time of the last message. */
  text: string
  by: 'visitor' | 'agent' | 'system' | null
  author: string | null
  at: number
  /** In a row from the server, `at` also follows changes such as a label, but this time does not. */
  messageAt?: number | undefined
  /** The text of the visitor's last message. */
  lastQuestion: string
  /** When the visitor started waiting for a reply. */
  waitingSince: number | null
  /** The visitor's messages that the conversation's agent has not read. */
  unread: number
  score: number | null
  /** The comment of the rating, if it is known. */
  comment: string | null
  snoozedUntil: number | null
  /** The response target for the visitor's unanswered message. */
  sla: NonNullable<LineView['sla']> | null
  /** The visitor closed the page while waiting in the queue. */
  hasLeft: boolean
  /** Only the rows of loaded conversations have these. `Tickets` loads them for the others. */
  marks?: Marks & { conversation: number | null }
  /** The last event of a loaded ticket. Any event can change its turn or its links. */
  ticketHead?: number | undefined
  /** Counts the session's conversations from 1. Only rows from the server have it. */
  conversation?: number | null
  /**
   * Set if the row shows an earlier conversation than the session's last one, so the session's ticket and actions do not
   * apply. It has the ticket number and the seq of the last event, once the server has listed them.
   */
  earlier?: { number?: number | null; seq?: number }
}

/** Identifies a row in a list. The key of a session's last conversation is the session. */
export const keyOf = ({ session, conversation, earlier }: Pick<InboxRow, 'session' | 'conversation' | 'earlier'>) =>
  earlier ? `${session}-${conversation}` : session

export const conversationOf = (row: InboxRow) => row.marks?.conversation ?? row.conversation ?? null

/** A conversation that is reopened this soon keeps its waiting time, as on the server. */
const UNDO_WITHIN_MS = 60_000

/** An email reply that may not join its chat is a note below a heading. It needs an agent as a message does. */
const withRefusedReply = (event: SessionEvent): SessionEvent =>
  event.kind === 'note' && event.cid?.startsWith('email-refused-')
    ? { ...event, kind: 'message', from: { kind: 'visitor', id: '' }, text: event.text?.replace(/.*\n\n/, '') }
    : event

/** `events` are the newest ones of the session, without gaps. */
export function rowFromConversation(
  view: ConversationView,
  events: readonly SessionEvent[],
  read = view.agent_cursor.read,
): InboxRow {
  let last: SessionEvent | undefined
  let question: SessionEvent | undefined
  let waitingSince: number | null = null
  let beforeClose = { at: 0, waitingSince: waitingSince as number | null }
  let unread = 0
  const edits = new Map<number, string>()
  // A recalled reply has answered nobody. A visitor who recalls a chat message still waits.
  const recalls = events.filter(({ kind, from }) => kind === 'recalled' && (from?.kind === 'agent' || isTicket(view)))
  const undone = new Set(recalls.map(({ of }) => of))
  for (const event of events.map(withRefusedReply)) {
    if (event.kind === 'edited') edits.set(event.of ?? 0, event.text ?? '')
    if (event.kind === 'recalled') edits.set(event.of ?? 0, '')
    if (event.kind === 'closed') {
      beforeClose = { at: event.ts, waitingSince }
      waitingSince = null
    }
    if (event.kind === 'reopened' && event.ts - beforeClose.at <= UNDO_WITHIN_MS)
      waitingSince ??= beforeClose.waitingSince
    // The wait for an agent starts at the handoff.
    if (event.bot?.record?.handoff) waitingSince = event.ts
    if (event.kind !== 'message' || undone.has(event.seq)) continue
    last = event
    if (event.from?.kind === 'visitor') {
      waitingSince ??= event.ts
      question = event
      if (event.seq > read) unread++
    } else if (event.from?.kind === 'agent') {
      // An agent who replies has read the earlier messages.
      waitingSince = null
      unread = 0
    }
  }
  const needsNoAgent = view.state === 'closed' || view.state === 'bot'
  // After a handoff, agents need the visitor's question rather than the bot's goodbye.
  const shown = !needsNoAgent && last?.from?.kind === 'system' ? (question ?? last) : last
  const marks = { ...marksOf(view), conversation: view.conversation }
  return {
    marks,
    ...(isTicket(view) && { ticketHead: events.at(-1)?.seq }),
    session: view.session,
    visitor: view.visitor,
    name: nameOf(view),
    email: factOf(view, 'email'),
    state: view.state,
    agent: view.agent ?? view.last_agent,
    // Only the inbox API has these three.
    team: null,
    sla: null,
    hasLeft: false,
    labels: view.labels,
    channel: view.channel,
    text: (shown && edits.get(shown.seq)) ?? (shown?.text || shown?.attachments?.[0]?.name || ''),
    by: shown?.from?.kind ?? null,
    author: shown?.from?.kind === 'agent' ? shown.from.id : null,
    lastQuestion: (question && edits.get(question.seq)) ?? question?.text ?? '',
    at: last?.ts ?? events.at(-1)?.ts ?? 0,
    waitingSince: needsNoAgent ? null : waitingSince,
    unread: needsNoAgent ? 0 : Math.max(unread, Number(marks.unread)),
    score: view.rating?.score ?? null,
    comment: events.filter(({ kind }) => kind === 'rated').at(-1)?.comment ?? null,
    snoozedUntil: view.snoozed_until_ms,
  }
}

export const rowFromView = (view: LineView): InboxRow => ({
  session: view.session,
  visitor: view.visitor,
  name: view.name ?? view.email,
  email: view.email,
  state: view.state,
  agent: view.agent,
  team: view.team,
  labels: view.labels,
  channel: view.channel,
  text: view.text,
  by: view.by,
  author: view.author,
  lastQuestion: view.by === 'visitor' ? view.text : '',
  at: view.at_ms,
  messageAt: view.message_ms,
  waitingSince: view.state === 'bot' ? null : view.waits_since_ms,
  unread: view.state === 'bot' ? 0 : view.unread,
  score: view.score,
  comment: view.comment ?? null,
  snoozedUntil: view.snoozed_until_ms,
  sla: view.sla ?? null,
  hasLeft: view.left_ms != null,
  conversation: view.conversation,
})

/** Merges the console's own, newer row into the one that the server listed. The server's times decide the order. */
export const mergeRows = (listed: InboxRow, own: InboxRow): InboxRow => ({
  ...own,
  team: own.team ?? listed.team,
  sla: own.waitingSince === null ? null : (own.sla ?? listed.sla),
  messageAt: listed.messageAt,
  conversation: conversationOf(own) ?? conversationOf(listed),
  hasLeft: own.waitingSince !== null && listed.hasLeft,
  comment: own.comment ?? listed.comment,
  at: Math.max(own.at, listed.at),
  waitingSince: own.waitingSince && (listed.waitingSince ?? own.waitingSince),
  // Whose turn it is in a ticket depends on recipients and deliveries, which only the server knows.
  ...(isTicket(own) && own.state === listed.state && { waitingSince: listed.waitingSince, sla: listed.sla }),
  // The answer may have come from a mail program.
  ...(isTicket(own) && !listed.waitingSince && own.at <= listed.at && { unread: Math.min(own.unread, listed.unread) }),
})

/** Returns a detail of the visitor. A stored attribute takes precedence over a fact that their page reports. */
export const factOf = (view: ConversationView, name: string): string | null =>
  view.attributes.visitor[name] || view.facts.find(fact => fact.name === name)?.value || null

export const nameOf = (view: ConversationView) => view.customer_name ?? factOf(view, 'name') ?? factOf(view, 'email')

/** Applies an event to a session locally, until the API returns the new state. */
export function applyEvent(view: ConversationView, event: SessionEvent): ConversationView {
  const head = Math.max(view.head, event.seq)
  switch (event.kind) {
    case 'assigned':
      return { ...view, head, state: 'open', agent: event.agent ?? null, last_agent: event.agent ?? null }
    case 'queued':
    case 'reopened':
      return { ...view, head, state: 'waiting', agent: null, snoozed_until_ms: null }
    case 'snoozed':
      return { ...view, head, state: 'snoozed', agent: null, snoozed_until_ms: event.until ?? null }
    case 'closed': {
      const { $unread: _, $left: __, ...conversation } = view.attributes.conversation
      const attributes = { ...view.attributes, conversation }
      return { ...view, head, state: 'closed', agent: null, conversation: null, snoozed_until_ms: null, attributes }
    }
    case 'label': {
      const others = view.labels.filter(label => label !== event.label)
      return { ...view, head, labels: event.on === false ? others : [...others, event.label ?? ''] }
    }
    default:
      return { ...view, head }
  }
}

/** Whether a person has ended a live chat. The system also closes one when it merges or erases the session. */
export const endsLiveChat = ({ kind, by }: SessionEvent, view: ConversationView) =>
  kind === 'closed' && (by?.kind === 'visitor' || by?.kind === 'agent') && !isTicket(view) && !view.bot

/** Whether the event changes more of the session than `applyEvent` can derive from it. */
export const needsRefresh = (event: SessionEvent, view: ConversationView) =>
  event.kind === 'closed'
    ? !endsLiveChat(event, view)
    : ['assigned', 'queued', 'reopened', 'snoozed', 'attribute', 'rated', 'merged', 'erased'].includes(event.kind)

/**
 * Returns the number of a session's newest conversation, given all its events. Nodes report this number only while a
 * conversation is open.
 */
export function lastConversation(events: readonly SessionEvent[]): number {
  let count = 0
  let isOpen = false
  for (const { kind, from, conversation } of events) {
    if (kind === 'closed') isOpen = false
    // An agent opens a session's first conversation with the number 0.
    else if (kind === 'reopened' || kind === 'snoozed') count = Math.max(1, conversation ?? count)
    const opens = (kind === 'message' && from?.kind === 'visitor') || kind === 'assigned'
    if (opens && !isOpen) count++
    if (opens || kind === 'reopened') isOpen = true
  }
  return count
}
