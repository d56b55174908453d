// The frames that a visitor's client sends and receives. See docs/PROTOCOL.md.

export type Party = { kind: 'visitor' | 'agent'; id: string } | { kind: 'system' }

export interface Bot {
  id: string
  name: string
}

export type HandoffReason =
  'requested' | 'upset' | 'low_confidence' | 'entry' | 'timeout' | 'llm' | 'disabled' | 'taken_over' | 'needs_agent'

/** How a bot answered a question, or why it handed off. Only agents receive it. */
export interface BotRecord {
  step: string | null
  entries: readonly string[]
  confidence: number | null
  question_seq: number | null
  handoff: HandoffReason | null
  /** The steps that the bot tried. */
  steps: readonly string[]
}

export interface TypingFrame {
  session: string
  from: Party
  on: boolean
  /** A visitor's unsent text, which only agents receive, or the next chunk of a bot's answer. */
  draft?: string
  /** The position of a bot's chunk in its answer, in UTF-8 bytes. */
  offset?: number
  bot?: Bot
}

/** An end-to-end encrypted message or note. See docs/reference/end-to-end.md. */
export interface Encrypted {
  key: number
  wrapped?: string
  data: string
  note?: boolean
  mentions?: readonly string[]
}

/** The content of a `send` frame: one message or one act. */
export interface SendBody {
  text?: string
  encrypted?: Encrypted
  reply_to?: number
  attachments?: readonly string[]
  edit?: { of: number; text: string }
  recall?: { of: number }
  react?: { of: number; emoji: string; on: boolean }
  rate?: { conversation: number; score: number; comment?: string }
  decline?: { of: number }
  /** Only agents send this field and the following ones. */
  note?: { text: string; mentions?: readonly string[] }
  label?: { label: string; on: boolean }
  snooze?: { conversation: number; until: number }
  reopen?: { conversation: number }
  /** Makes the message an email. Only the REST API accepts it. */
  email?: EmailEnvelope
}

export interface EmailEnvelope {
  to?: readonly string[]
  cc?: readonly string[]
  bcc?: readonly string[]
  subject?: string
  signature?: boolean
  /** Whether to quote the email of `reply_to`. Without it, the mailbox's setting decides. */
  quote?: boolean
  reply_to?: number
}

export interface Requests {
  hello: {
    token: string
    device: string
    resume?: { session: string; seq: number; watch?: boolean }[]
    defer_tickets?: boolean
  }
  send: SendBody & { session: string; cid: string; n: number }
  history: { session: string; before?: number; after?: number; limit?: number }
  cursor: { session: string; received?: number; read?: number }
  typing: { session: string; on: boolean; draft?: string }
  close: { session: string; seen?: number }
  handoff: { session: string }
  about: { session: string; facts: Readonly<Record<string, string>>; team?: string; channel?: string; form?: true }
  visit: { session: string; trail: readonly VisitedPage[]; referrer?: string; visits?: number }
  trigger: { session: string; trigger: string }
  ping: { heads?: { session: string; seq: number }[] }
}

export interface VisitedPage {
  url: string
  title: string
  at: number
}

export interface WireFile {
  id: string
  name: string
  type: string
  bytes: number
  url: string
  width?: number
  height?: number
  thumbnail?: string
  /** The key of an encrypted file. The client adds it, and nodes never receive it. */
  key?: string
}

/** An event in a session. Events of unknown kinds advance the seq and are otherwise ignored. */
export interface SessionEvent {
  session: string
  seq: number
  ts: number
  kind: string
  from?: Party
  by?: Party
  cid?: string
  text?: string
  /** Kept when the client converts the event to a message or a note. */
  encrypted?: Encrypted
  /** Added by the client if decryption failed: the original event, kept so that decryption can be retried. */
  unreadable?: SessionEvent
  attachments?: readonly WireFile[]
  reply_to?: number
  choices?: readonly string[]
  /** Set if a bot is the author. A note with `record` explains an answer or a handoff. */
  bot?: Bot & { record?: BotRecord }
  agent?: string
  of?: number
  emoji?: string
  on?: boolean
  upto?: number
  /** In `merged`: the session with the visitor's earlier messages. */
  earlier?: string
  until?: number
  name?: string
  trigger?: string
  conversation?: number
  score?: number
  comment?: string
  /** Only agents receive this field and the following ones. */
  mentions?: readonly string[]
  label?: string
  reason?: string
  whose?: 'visitor' | 'conversation'
  value?: string
  delivery?: Delivery
}

/** The status of delivering the message with seq `of` to a messaging platform. */
export interface Delivery {
  of: number
  state: 'queued' | 'sent' | 'failed'
  reason?: string
  /** The cause of a failure, in English. */
  detail?: string
}

export interface WireTrigger {
  trigger: string
  page_s?: number
  site_s?: number
  scroll?: number
}

export interface WireError {
  code: string
  message: string
  retry_after_ms?: number
  expected_n?: number
}

/** The error that the client generates for pending requests when the connection is lost. */
export const DISCONNECTED: WireError = { code: 'disconnected', message: 'the connection was lost' }

/** A frame from the node. A response carries the `id` of its request. Exactly one other field is set. */
export interface ServerFrame {
  id?: number
  welcome?: { node: string; ping_s: number; sessions: readonly { session: string; head: number }[] }
  /** `text` is the stored text, if a filter changed it. */
  ack?: { session: string; cid: string; seq: number; ts: number; dup?: boolean; text?: string }
  event?: SessionEvent
  history?: { session: string; events: readonly SessionEvent[]; head: number }
  cursor?: { session: string; from: Party; received?: number; read?: number }
  typing?: TypingFrame
  presence?: { session: string; who: Party; online: boolean }
  place?: { session: string; position: number; wait_ms?: number; opens?: number }
  triggers?: { session: string; triggers: readonly WireTrigger[] }
  pong?: { heads: readonly { session: string; head: number }[] }
  drain?: { retry_ms: number }
  error?: WireError
  ok?: Record<string, never>
}

/** Serializes a request frame. */
export function encode<V extends keyof Requests>(id: number, verb: V, body: Requests[V]): string {
  return JSON.stringify({ id, [verb]: body })
}
