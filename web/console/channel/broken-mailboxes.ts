import type { SiteResponse } from '../../api/schemas.ts'

export type Account = Pick<SiteResponse<'ChannelAccount'>, 'name' | 'display_name' | 'platform' | 'on' | 'error'>

/** If an error persists, a retry reports it again within this time. */
const ERROR_REPEATS_MS = 900_000

/** The mailboxes that have failed lately. `now` is by the server's clock. */
export const brokenMailboxes = (accounts: readonly Account[], now: number) =>
  accounts.filter(
    ({ platform, on, error }) => platform === 'email' && on && error && now - error.at_ms < ERROR_REPEATS_MS,
  )
