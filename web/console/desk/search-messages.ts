import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'

/** Searches the messages of all shards that are available. Rejects with `ApiError`. */
export function searchMessages(api: SiteApi, query: string): Promise<SiteResponse<'SearchView'>> {
  return api.get<SiteResponse<'SearchView'>>(`search?${query}&allow_partial=true`)
}
