// Loads what identifies other conversations to an agent: their numbers, subjects, senders and states.
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { LineView } from '../../protocol/agent-frames.ts'
import { ApiError } from '../../protocol/api.ts'
import { sanitizeName } from '../../ui/text.ts'
import { searchMessages } from '../desk/search-messages.ts'
import type { Ticket } from '../desk/tickets.ts'
import { useLoaded } from '../use-loaded.ts'
import { useScreen } from '../use-screen.ts'
import type { useVisitorWords } from '../visitor/words.ts'

export interface Summary {
  ticket: Ticket
  line: LineView
}

const SESSIONS_MAX = 100
const HITS_MAX = 50
const TITLE_CHARS_MAX = 200

/** `query` is that of `GET /v1/tickets`. An incomplete result is a temporary error. */
export async function fetchSummaries(api: Pick<SiteApi, 'get'>, query: string): Promise<Summary[]> {
  const { tickets, partial } = await api.get<SiteResponse<'Tickets'>>(`tickets?${query}`)
  // `partial` is set while any shard is unavailable, even one that has none of these sessions.
  const wanted = new URLSearchParams(query).get('sessions')?.split(',')
  if (partial && tickets.length !== wanted?.length) throw new ApiError(503)
  if (tickets.length === 0) return []
  const sessions = tickets.map(({ session }) => session).join()
  const page = await api.get<{ lines: LineView[]; partial: boolean }>(`inbox/lines?sessions=${sessions}`)
  if (page.partial && page.lines.length < tickets.length) throw new ApiError(503)
  return tickets.flatMap(ticket => {
    const line = page.lines.find(({ session }) => session === ticket.session)
    return line ? [{ ticket, line }] : []
  })
}

/** Finds the conversations of any customer by words of their subject or messages. Matching titles come first. */
export async function searchSummaries(api: SiteApi, text: string): Promise<Summary[]> {
  const { hits } = await searchMessages(api, `limit=${HITS_MAX}&q=${encodeURIComponent(text)}`)
  const sessions = [...new Set(hits.map(({ session }) => session))]
  const found = sessions.length > 0 ? await fetchSummaries(api, `sessions=${sessions.join()}`) : []
  return found.sort((a, b) => Number(hasInTitle(b, text)) - Number(hasInTitle(a, text)))
}

export const hasInTitle = (summary: Summary, text: string) =>
  titleOf(summary).toLowerCase().includes(text.toLowerCase())

/** Undefined while they load, and null while they cannot be loaded. A new `revision` loads them again. */
export function useSummaries(sessions: readonly string[], revision = 0) {
  const { api } = useScreen().desk
  const list = sessions.slice(0, SESSIONS_MAX).join()
  const found = useLoaded(list ? `${list} ${revision}` : null, () => fetchSummaries(api, `sessions=${list}`))
  return list ? found : []
}

export const titleOf = ({ ticket, line }: Summary) =>
  sanitizeName((ticket.subject || line.text || line.name || '').slice(0, TITLE_CHARS_MAX))

export const numberOf = (summary: Summary | undefined, t: ReturnType<typeof useVisitorWords>) =>
  summary?.ticket.number ? `#${summary.ticket.number}` : t('merged.unnumbered')
