// Finds the customers whose data can be exported or erased.
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'

export type SearchResult = SiteResponse<'Customers', 'customers' | 'partial'>

const RESULTS_MAX = 20

/** A node searches a limited number of customers per request, so even an empty page may not be the last. */
export async function findCustomers(api: Pick<SiteApi, 'get'>, query: string): Promise<SearchResult> {
  let found: SearchResult = { customers: [], partial: false }
  const params = new URLSearchParams({ q: query.trim() })
  for (;;) {
    params.set('limit', String(RESULTS_MAX - found.customers.length))
    const { customers, partial, next } = await api.get<SiteResponse<'Customers'>>(`customers?${params}`)
    found = { customers: [...found.customers, ...customers], partial: found.partial || partial }
    if (!next || found.customers.length >= RESULTS_MAX) return found
    params.set('after', next)
  }
}
