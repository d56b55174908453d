// What an agent's client says and hears beyond a visitor's, as docs/PROTOCOL.md has it.

export interface Seat {
  state: 'online' | 'busy' | 'away'
  offers: readonly Offer[]
  /** Notes that mention the agent, until they are dismissed. */
  mentions?: readonly { session: string; seq: number }[]
}

export interface Offer {
  session: string
  offer: number
  /** In ms since 1970, by the server's clock: then it goes to somebody else. */
  until: number
}

export type SessionState = 'open' | 'waiting' | 'bot' | 'snoozed' | 'closed'

/** One conversation as lists show it: the one that is open in a session, or was last. */
export interface LineView {
  session: string
  visitor: string
  state: SessionState
  conversation: number | null
  /** Whose it is, or was last. */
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
  /** What the visitor said with the rating. */
  comment: string | null
  snoozed_until_ms: number | null
  /** Present while a reply is due under the site's SLA. */
  sla?: { target: 'first_response' | 'next_response'; warn_ms: number; due_ms: number }
  /** When the visitor left the page while waiting in the queue. */
  left_ms?: number
}

export interface InboxChanges {
  lines: readonly LineView[]
  /** Sessions that no list has any more. */
  gone?: readonly string[]
}

declare module './frames.ts' {
  interface Requests {
    seat: { state: Seat['state'] }
    accept: { session: string; offer: number }
    decline: { session: string; offer: number }
    watch: { session: string; on: boolean; seq?: number }
    inbox: { on: boolean }
  }
  interface ServerFrame {
    seat?: Seat
    /** Conversations of the site that changed, as `GET /v1/inbox` lists them. */
    inbox?: InboxChanges
  }
}
