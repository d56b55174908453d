// The frames that only agents send and receive. See docs/PROTOCOL.md.

export interface Seat {
  state: 'online' | 'busy' | 'away'
  offers: readonly Offer[]
  /** Notes that mention the agent, until they are dismissed. */
  mentions?: readonly { session: string; seq: number }[]
}

export interface Offer {
  session: string
  offer: number
  /** When the offer passes to another agent, in Unix milliseconds on the server's clock. */
  until: number
}

export type SessionState = 'open' | 'waiting' | 'bot' | 'snoozed' | 'closed'

/** An inbox row. It describes the session's open conversation, or else its last one. */
export interface LineView {
  session: string
  visitor: string
  state: SessionState
  conversation: number | null
  /** The current or last assignee. */
  agent: string | null
  team: string | null
  labels: readonly string[]
  channel: string
  name: string | null
  email: string | null
  identified: boolean
  /** The beginning of the last message, or the name of its first file. */
  text: string
  by: 'visitor' | 'agent' | 'system' | null
  author: string | null
  at_ms: number
  waits_since_ms: number | null
  unread: number
  score: number | null
  /** The comment of the visitor's rating. */
  comment: string | null
  snoozed_until_ms: number | null
  /** Present while a reply is due under the site's SLA. */
  sla?: { target: 'first_response' | 'next_response'; warn_ms: number; due_ms: number }
  /** When the visitor left the page while waiting in the queue. */
  left_ms?: number
  /** When the last message was stored. `at_ms` also follows other changes. */
  message_ms?: number
}

export interface InboxChanges {
  lines: readonly LineView[]
  /** Sessions that were removed from all lists. */
  gone?: readonly string[]
  /** Sessions that changed their state, agent or team, and are now in none of the subscribed lists. */
  moved?: readonly string[]
  /** Changes may have been missed, because a shard has a new leader. */
  reload?: boolean
  /** All agents who are writing a reply to an email. It is repeated until it is empty. */
  replying?: readonly { session: string; agent: string }[]
}

/** A list whose rows a socket subscribes to. An omitted field matches everything. */
export interface ListFilter {
  states?: readonly string[]
  agent?: string
  team?: string
}

declare module './frames.ts' {
  interface Requests {
    seat: { state: Seat['state'] }
    accept: { session: string; offer: number }
    decline: { session: string; offer: number }
    watch: { session: string; on: boolean; seq?: number }
    inbox: { on: boolean; lists?: readonly ListFilter[]; overview?: boolean }
  }
  interface ServerFrame {
    seat?: Seat
    /** Conversations of the site that changed, as `GET /v1/inbox` lists them. */
    inbox?: InboxChanges
  }
}
