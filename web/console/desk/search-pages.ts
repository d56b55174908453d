import { isTemporary, type SiteApi } from '../../api/site-api.ts'

const PAGES_MAX = 10

export interface SearchItems<Item> {
  items: Item[]
  /** Some items may be missing, because a shard or the node is temporarily unavailable. */
  isPartial: boolean
}

/**
 * Returns the first `limit` items of a search. The server scans a limited range for each page, so a page can be empty
 * before the end. It never rejects: a search that the server refuses, such as one with too long a text, finds nothing.
 */
export async function searchPages<Item>(
  api: SiteApi,
  path: string,
  field: 'lines' | 'customers',
  limit: number,
): Promise<SearchItems<Item>> {
  const items: Item[] = []
  let next: string | null = ''
  let isPartial = false
  try {
    for (let pages = 0; next !== null && pages < PAGES_MAX && items.length < limit; pages++) {
      const page: Record<typeof field, Item[]> & { next: string | null; partial: boolean } = await api.get(
        `${path}&limit=${limit}${next && `&after=${encodeURIComponent(next)}`}`,
      )
      items.push(...page[field])
      isPartial ||= page.partial
      next = page.next
    }
  } catch (error) {
    isPartial ||= isTemporary(error)
  }
  return { items: items.slice(0, limit), isPartial }
}
