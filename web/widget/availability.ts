import type { SiteInfo } from '../protocol/state.ts'
import type { Key } from '../ui/words.ts'

/** No person can answer now: the site is closed, or no agent is online. */
export const isUnstaffed = (site: SiteInfo) => !site.isOpen || site.isAvailable === false

/** Neither a person nor a bot will answer a first message now. */
export const isAway = (site: SiteInfo) => isUnstaffed(site) && !site.hasBot

/** The hint for visitors while the team is away. It mentions email only if the site can send it. */
export const awayHintKey = (site: SiteInfo): Key => (site.emailsReplies ? 'away.hint' : 'away.hint_here')

/** The usual reply time in whole minutes, or null if it is unknown or no agent is available. */
export const replyMinutes = (site: SiteInfo) =>
  site.replyMinutes && !isUnstaffed(site) ? Math.max(1, Math.round(site.replyMinutes)) : null
