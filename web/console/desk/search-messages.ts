import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import { ApiError } from '../../protocol/api.ts'

/** Searches the messages of all shards that are available. Rejects with `ApiError`. */
export function searchMessages(api: SiteApi, query: string): Promise<SiteResponse<'SearchView'>> {
  const get = (more: string) => api.get<SiteResponse<'SearchView'>>(`search?${query}${more}`)
  return get('&allow_partial=true').catch(error => {
    // During an upgrade, an older node refuses the parameter.
    if (error instanceof ApiError && error.status === 400) return get('')
    throw error
  })
}
