// What the console knows of an agent's desk.

import type { Account } from '../../api/account.ts'
import type { AttributeView, DeskView, LabelView, Person, Role } from '../../api/types.ts'
import type { Offer, Seat } from '../../protocol/agent-frames.ts'
import { recall } from '../preferences.ts'
import type { InboxRow } from './inbox-row.ts'

export interface DeskState {
  connection: 'connecting' | 'online' | 'offline'
  me: { agent: string; name: string; role: Role }
  seat: Seat['state']
  offers: readonly Offer[]
  mentions: readonly { session: string; seq: number }[]
  /**
   * The agent's live chats, and the tickets that were shown or newly assigned, unordered. `row` is undefined until the
   * conversation has loaded. `Lists` has the other tickets.
   */
  mine: readonly { session: string; row: InboxRow | undefined }[]
  /** Null until the first response. It may have only this agent's seat: see `watchSeats`. */
  site: DeskView | null
  people: readonly Person[]
  /** The labels that the site has defined, with their colors. Agents can also use other labels. */
  labels: readonly LabelView[]
  attributes: readonly AttributeView[]
  /** The site or one of its teams has a response target. */
  hasSla: boolean
  /** The agent's status was set to Away because they missed an offer. */
  hasMissedOffer: boolean
  /** Whether the agent's seat and role have been received. Until then, `mine` is not known. */
  isSeatLoaded: boolean
  /** When the pending password link for this account expires, or null if there is none. */
  passwordLinkExpiresMs: number | null
}

export const initialState = (account: Account): DeskState => ({
  connection: 'connecting',
  me: { agent: account.agent, name: account.name, role: 'viewer' },
  seat: 'online',
  offers: [],
  mentions: [],
  mine: [],
  site: null,
  people: [],
  labels: [],
  attributes: [],
  hasSla: recall(account.site, 'sla'),
  hasMissedOffer: false,
  isSeatLoaded: false,
  passwordLinkExpiresMs: null,
})
