// The command palette's search for messages and customers.
import type { SiteResponse } from '../../api/schemas.ts'
import { isTemporary, type SiteApi } from '../../api/site-api.ts'
import type { HitView } from '../../api/types.ts'
import { searchMessages, searchNumber } from './search-messages.ts'
import { searchPages } from './search-pages.ts'
import type { Ticket } from './tickets.ts'

const RESULTS_MAX = 6
/** A message search can wait ten seconds for a shard's new leader, which is too long to show nothing. */
const SLOW_MS = 1500

type Customer = SiteResponse<'Customer'>

/** `failed`: messages could not be searched. `partial`: some results may be missing. */
export type QuickSearchStatus = 'slow' | 'done' | 'partial' | 'failed'

export interface QuickSearchResults {
  status: QuickSearchStatus
  hits: readonly HitView[]
  /** Customers whose name, email address, phone number or attributes match. */
  customers: readonly Customer[]
  /** The conversation whose number was typed, such as `#42`. */
  ticket?: Ticket
}

export const NO_RESULTS: QuickSearchResults = { status: 'done', hits: [], customers: [] }

/**
 * Reports both kinds of results together, so that the options move only once. If the search is slow, it also reports
 * the results that it has so far. It never rejects.
 */
export async function quickSearch(
  api: SiteApi,
  text: string,
  onResults: (results: QuickSearchResults) => void,
): Promise<void> {
  const query = encodeURIComponent(text)
  const results: QuickSearchResults = { ...NO_RESULTS, status: 'slow' }
  let isSlow = false
  const reportProgress = () => isSlow && onResults({ ...results })
  const timer = setTimeout(() => {
    isSlow = true
    reportProgress()
  }, SLOW_MS)
  const [messageStatus, ...partials] = await Promise.all([
    searchMessages(api, `limit=${RESULTS_MAX}&q=${query}`).then<QuickSearchStatus, QuickSearchStatus>(
      ({ hits, partial }) => {
        results.hits = hits
        reportProgress()
        return partial ? 'partial' : 'done'
      },
      error => (isTemporary(error) ? 'failed' : 'done'),
    ),
    searchPages<Customer>(api, `customers?q=${query}`, 'customers', RESULTS_MAX).then(({ items, isPartial }) => {
      results.customers = items
      reportProgress()
      return isPartial
    }),
    searchNumber(api, text).then(({ items: [ticket], isPartial }) => {
      if (ticket) results.ticket = ticket
      reportProgress()
      return isPartial
    }),
  ])
  const isPartial = partials.includes(true)
  clearTimeout(timer)
  onResults({ ...results, status: messageStatus === 'done' && isPartial ? 'partial' : messageStatus })
}
