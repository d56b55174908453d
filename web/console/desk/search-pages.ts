import type { SiteApi } from '../../api/site-api.ts'

const PAGES_MAX = 10

/** The first `limit` items of a search. The server scans a limited range for each page, so a page can be empty before the end. */
export async function searchPages<Item>(
  api: SiteApi,
  path: string,
  field: 'lines' | 'customers',
  limit: number,
): Promise<Item[]> {
  const items: Item[] = []
  let next: string | null = ''
  for (let pages = 0; next !== null && pages < PAGES_MAX && items.length < limit; pages++) {
    const page: Record<typeof field, Item[]> & { next: string | null } = await api.get(
      `${path}&limit=${limit}${next && `&after=${encodeURIComponent(next)}`}`,
    )
    items.push(...page[field])
    next = page.next
  }
  return items.slice(0, limit)
}
