import type { SiteResponse } from '../../api/schemas.ts'
import { isTemporary, type SiteApi } from '../../api/site-api.ts'
import type { SearchItems } from './search-pages.ts'
import type { Ticket } from './tickets.ts'

/** Returns 42 for `#42` or `42`, also in the full-width characters of a Chinese input method. */
export const ticketNumberIn = (text: string) => /^(?:# ?0*)?([1-9]\d{0,14})$/.exec(text.normalize('NFKC'))?.[1]

/** Returns the conversation whose number is the text. It never rejects. */
export async function searchNumber(api: SiteApi, text: string): Promise<SearchItems<Ticket>> {
  const number = ticketNumberIn(text)
  if (!number) return { items: [], isPartial: false }
  return api.get<SiteResponse<'Tickets'>>(`tickets?number=${number}`).then(
    ({ tickets, partial }) => ({ items: [...tickets], isPartial: partial }),
    error => ({ items: [], isPartial: isTemporary(error) }),
  )
}

/** Searches the messages of all shards that are available. Rejects with `ApiError`. */
export function searchMessages(api: SiteApi, query: string): Promise<SiteResponse<'SearchView'>> {
  return api.get<SiteResponse<'SearchView'>>(`search?${query}&allow_partial=true`)
}

/** The search finds a number by its ending only from four digits on (`ENDING_DIGITS_MIN` in the node). */
export const isShortNumber = (text: string) => /^\d{1,3}$/.test(text.trim())
