// One conversation as a list shows it.

import type { ConversationView } from '../../api/types.ts'
import type { LineView, SessionState } from '../../protocol/agent-frames.ts'
import type { SessionEvent } from '../../protocol/frames.ts'

export interface InboxRow {
  session: string
  visitor: string
  /** What the visitor calls themselves. */
  name: string | null
  email: string | null
  state: SessionState
  /** Whose it is, or was last. */
  agent: string | null
  team: string | null
  labels: readonly string[]
  channel: string
  /** The last words, by whom and when. */
  text: string
  by: 'visitor' | 'agent' | 'system' | null
  author: string | null
  at: number
  /** What the visitor said last. */
  asked: string
  /** Since when the visitor waits for an answer. */
  waitsSince: number | null
  /** The visitor's messages that the conversation's agent has not read. */
  unread: number
  score: number | null
  /** What the visitor said with it, as far as it is known. */
  comment: string | null
  snoozedUntil: number | null
  /** The response target for the visitor's unanswered message. */
  sla: NonNullable<LineView['sla']> | null
  /** The visitor closed the page while waiting in the queue. */
  hasLeft: boolean
}

/** A conversation that is reopened this soon keeps its waiting time, as on the server. */
const UNDO_WITHIN_MS = 60_000

/** `events` are the newest ones of the session, without gaps. */
export function rowFromConversation(
  view: ConversationView,
  events: readonly SessionEvent[],
  read = view.agent_cursor.read,
): InboxRow {
  let last: SessionEvent | undefined
  let question: SessionEvent | undefined
  let waitsSince: number | null = null
  let beforeClose = { at: 0, waitsSince: waitsSince as number | null }
  let unread = 0
  const edits = new Map<number, string>()
  for (const event of events) {
    if (event.kind === 'edited') edits.set(event.of ?? 0, event.text ?? '')
    if (event.kind === 'recalled') edits.set(event.of ?? 0, '')
    if (event.kind === 'closed') {
      beforeClose = { at: event.ts, waitsSince }
      waitsSince = null
    }
    if (event.kind === 'reopened' && event.ts - beforeClose.at <= UNDO_WITHIN_MS) waitsSince ??= beforeClose.waitsSince
    // The wait for an agent starts at the handoff.
    if (event.bot?.record?.handoff) waitsSince = event.ts
    if (event.kind !== 'message') continue
    last = event
    if (event.from?.kind === 'visitor') {
      waitsSince ??= event.ts
      question = event
      if (event.seq > read) unread++
    } else if (event.from?.kind === 'agent') {
      // Who answers has read what was said.
      waitsSince = null
      unread = 0
    }
  }
  const needsNoAgent = view.state === 'closed' || view.state === 'bot'
  // After a handoff, agents need the visitor's question rather than the bot's goodbye.
  const shown = !needsNoAgent && last?.from?.kind === 'system' ? (question ?? last) : last
  return {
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
    asked: (question && edits.get(question.seq)) ?? question?.text ?? '',
    at: last?.ts ?? events.at(-1)?.ts ?? 0,
    waitsSince: needsNoAgent ? null : waitsSince,
    unread: needsNoAgent ? 0 : unread,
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
  asked: view.by === 'visitor' ? view.text : '',
  at: view.at_ms,
  waitsSince: view.state === 'bot' ? null : view.waits_since_ms,
  unread: view.state === 'bot' ? 0 : view.unread,
  score: view.score,
  comment: view.comment ?? null,
  snoozedUntil: view.snoozed_until_ms,
  sla: view.sla ?? null,
  hasLeft: view.left_ms != null,
})

/** What a page knows of its own conversation, where a node listed it before: places in lists are the node's to tell. */
export const mergeRows = (listed: InboxRow, own: InboxRow): InboxRow => ({
  ...own,
  team: own.team ?? listed.team,
  sla: own.waitsSince === null ? null : (own.sla ?? listed.sla),
  hasLeft: own.waitsSince !== null && listed.hasLeft,
  comment: own.comment ?? listed.comment,
  at: Math.max(own.at, listed.at),
  waitsSince: own.waitsSince && (listed.waitsSince ?? own.waitsSince),
})

/** What was proved counts more than what a page says. */
export const factOf = (view: ConversationView, name: string): string | null =>
  view.attributes.visitor[name] || view.facts.find(fact => fact.name === name)?.value || null

export const nameOf = (view: ConversationView) => factOf(view, 'name') ?? factOf(view, 'email')

/** A session as it is after an event, until the API has told it anew. */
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
    case 'closed':
      return { ...view, head, state: 'closed', agent: null }
    case 'label': {
      const others = view.labels.filter(label => label !== event.label)
      return { ...view, head, labels: event.on === false ? others : [...others, event.label ?? ''] }
    }
    default:
      return { ...view, head }
  }
}

/** Kinds behind which the API has more to tell than the event. */
export const needsRefresh = ({ kind }: SessionEvent) =>
  ['assigned', 'queued', 'reopened', 'snoozed', 'closed', 'attribute', 'rated', 'merged', 'erased'].includes(kind)

/** The number of the newest conversation of a session, whose events are all here: nodes tell it only while one is open. */
export function lastConversation(events: readonly SessionEvent[]): number {
  let count = 0
  let isOpen = false
  for (const { kind, from, conversation } of events) {
    if (kind === 'closed') isOpen = false
    // The first one is opened by an agent as number 0.
    else if (kind === 'reopened' || kind === 'snoozed') count = Math.max(1, conversation ?? count)
    const opens = (kind === 'message' && from?.kind === 'visitor') || kind === 'assigned'
    if (opens && !isOpen) count++
    if (opens || kind === 'reopened') isOpen = true
  }
  return count
}
