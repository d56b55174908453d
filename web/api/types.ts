// The responses of the site API that several pages read. See docs/REST.md.
import type { LineView } from '../protocol/agent-frames.ts'
import type { Override, SiteResponse, SiteSchema } from './schemas.ts'

export type Role = SiteSchema<'AgentRole'>

export interface Person {
  agent: string
  /** The name that visitors see. Falls back to the username. */
  name: string
  /** The username. */
  login?: string
  role: Role
  /** Also true for a removed teammate, who is listed so that past conversations show their name. */
  suspended: boolean
  /** They have not accepted their invitation, so they have never signed in. */
  invited?: boolean
  /** The picture's URL, or null if there is no picture. */
  picture?: string | null
}

export type AgentView = Omit<SiteResponse<'AgentView'>, 'site' | 'removed'> & { readonly removed?: boolean }
export type LabelView = SiteResponse<'LabelView'>
export type ProfileView = SiteResponse<'ProfileView'>
export type LoginView = SiteResponse<'LoginView'>

/** One session and its conversation. */
export type ConversationView = SiteResponse<
  'Conversation',
  | 'session'
  | 'visitor'
  | 'state'
  | 'conversation'
  | 'agent'
  | 'last_agent'
  | 'head'
  | 'labels'
  | 'attributes'
  | 'rating'
  | 'identified'
  | 'facts'
  | 'channel'
  | 'snoozed_until_ms'
  | 'visitor_cursor'
  | 'agent_cursor'
> &
  Pick<SiteSchema<'Conversation'>, 'bot' | 'link' | 'encrypted' | 'customer_name' | 'merged_into'>

/** Who writes in a conversation: the linked customer, or the session alone if `scope` says so. */
export type ConversationCustomer = SiteResponse<'ConversationCustomer'>

/** The account through which a visitor writes, and the platform's limits on replies. */
export type ChannelLink = SiteSchema<'ChannelLinkView'>

export type TeamView = SiteResponse<'TeamView', 'team' | 'name'>
export type SeatView = Omit<SiteResponse<'SeatView'>, 'skills' | 'channels' | 'out_of_office' | 'tickets'> &
  Pick<SiteSchema<'SeatView'>, 'out_of_office' | 'tickets'>
export type DeskView = Override<
  SiteResponse<'DeskView', 'teams' | 'seats' | 'queued' | 'aside'>,
  { teams: readonly TeamView[]; seats: readonly SeatView[] }
> &
  Partial<SiteResponse<'DeskView', 'rules'>>
export type WaitingView = SiteResponse<'WaitingView', 'session' | 'conversation'>

/** A page of the inbox. Its rows have the same type as those that the socket sends. */
export type InboxPage = Override<
  SiteResponse<'InboxView'>,
  { lines: readonly LineView[]; unread?: number; earlier?: readonly SiteResponse<'EarlierLine'>[] }
>
export type CountsView = Override<
  Omit<SiteResponse<'InboxCounts'>, 'online_visitors'>,
  { agents: readonly SiteResponse<'AgentCount', 'agent' | 'open'>[] }
> & { online_visitors?: SiteResponse<'OnlineCount'> }
export type HitView = Omit<SiteResponse<'HitView'>, 'visitor' | 'labels'>
export type CannedView = SiteResponse<'CannedView'>

/** Actions are plain records, because pages look up an action by its only key. The schema's union prevents that. */
export type MacroView = Override<SiteSchema<'MacroView'>, { actions: readonly Readonly<Record<string, unknown>>[] }>

/** Narrows `whose`, which is a plain string in the schema. */
export type AttributeView = Override<SiteResponse<'AttributeView'>, { whose: keyof SiteSchema<'AttributesView'> }>
export type OnlineView = Omit<SiteResponse<'Online'>, 'campaign' | 'tabs'>
export type SuggestedReply = SiteSchema<'SuggestedReply'>
export type AssistRequest = SiteSchema<'AssistBody'>

/** The site's keys and devices for end-to-end encryption. */
export type EndToEndView = SiteSchema<'Keyring'>
