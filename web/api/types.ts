// What the API of a site answers, as far as the console reads it: see docs/REST.md.
import type { LineView, SessionState } from '../protocol/agent-frames.ts'

export type Role = 'viewer' | 'agent' | 'supervisor' | 'admin' | 'owner'

export interface Person {
  agent: string
  /** As visitors know them, or else that of the login. */
  name: string
  role: Role
  suspended: boolean
  /** Its address; null: there is none. */
  picture?: string | null
}

/** Somebody who works at the site, as a node tells it. */
export interface AgentView {
  agent: string
  /** Of the login. */
  name: string
  /** As visitors know them. */
  display_name: string | null
  picture: string | null
  role: Role
  suspended: boolean
}

/** A label that the site wants to be used. */
export interface LabelView {
  label: string
  /** `#b42318` */
  color: string
  about: string
}

/** Who an agent is to visitors. */
export interface ProfileView {
  agent: string
  name: string | null
  picture: string | null
}

export interface LoginView {
  login: string
  /** What logged in, as it called itself. */
  device: string
  created_ms: number | null
  used_ms: number | null
  current: boolean
}

/** One session and its conversation. */
export interface ConversationView {
  session: string
  visitor: string
  state: SessionState
  /** Counted from 1 in the session; null while none is open. */
  conversation: number | null
  agent: string | null
  last_agent: string | null
  head: number
  labels: readonly string[]
  attributes: Readonly<Record<'visitor' | 'conversation', Readonly<Record<string, string>>>>
  rating: { conversation: number; score: number } | null
  identified: boolean
  facts: readonly { name: string; value: string }[]
  channel: string
  snoozed_until_ms: number | null
  visitor_cursor: { received: number; read: number }
  agent_cursor: { received: number; read: number }
}

export interface TeamView {
  team: string
  name: string
}

export interface SeatView {
  agent: string
  state: 'offline' | 'online' | 'busy' | 'away'
  /** Conversations given and offered. */
  open: number
  offered: number
  capacity: number
  teams: readonly string[]
}

export interface DeskView {
  teams: readonly TeamView[]
  seats: readonly SeatView[]
  queued: number
  /** Laid aside. */
  aside: number
}

export interface WaitingView {
  session: string
  conversation: number
}

export interface InboxPage {
  lines: readonly LineView[]
  /** As `after` of the next page; null: there is none. */
  next: string | null
  /** Null when closed ones are asked for. */
  total: number | null
  /** Lines of a shard without a leader are missing. */
  partial: boolean
}

export interface CountsView {
  open: number
  waiting: number
  snoozed: number
  agents: readonly { agent: string; open: number }[]
  teams: readonly { team: string; open: number; waiting: number }[]
  partial: boolean
}

export interface HitView {
  session: string
  seq: number
  ts: number
  by: 'visitor' | 'agent' | 'system' | 'note'
  author: string | null
  state: SessionState
  agent: string | null
  snippet: readonly { text: string; found: boolean }[]
}

export interface CannedView {
  shortcut: string
  text: string
  team: string | null
  mine: boolean
}

export interface MacroView {
  name: string
  actions: readonly Readonly<Record<string, unknown>>[]
}

export interface AttributeView {
  whose: 'visitor' | 'conversation'
  name: string
  type: 'text' | 'number' | 'boolean' | 'date' | 'choice'
  title: string
  options: readonly string[]
}

export interface OnlineView {
  session: string
  visitor: string
  identified: boolean
  since_ms: number
  visit: {
    trail: readonly { url: string; title: string; at_ms: number }[]
    referrer: string | null
    visits: number | null
  } | null
  browser: string | null
  system: string | null
  device: string | null
  country: string | null
  city: string | null
}
