import { useEffect, useRef, useState } from 'preact/hooks'
import { useResource } from '../site/use-site.ts'
import { type EntryFilter, pagePath } from './entry.ts'
import type { EntryPage } from './types.ts'

const TYPING_PAUSE_MS = 200

/** Searches the knowledge base on the server, page by page. The current page stays visible while the next one loads. */
export function useEntrySearch(pageSize: number) {
  const [text, setText] = useState('')
  const [filter, setFilter] = useState<EntryFilter>({})
  // `cursors` holds the name of the last entry on each earlier page.
  const [{ query, cursors }, setPosition] = useState({ query: '', cursors: [] as readonly string[] })
  useEffect(() => {
    if (text.trim() === query) return
    const timer = setTimeout(() => setPosition({ query: text.trim(), cursors: [] }), TYPING_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [text, query])
  const path = pagePath(pageSize, query, cursors.at(-1), filter)
  const resource = useResource<EntryPage>(path)
  const shown = useRef<{ page: EntryPage; query: string; isFiltered: boolean; offset: number } | null>(null)
  const isFiltered = [query, ...Object.values(filter)].some(Boolean)
  if (resource.value) shown.current = { page: resource.value, query, isFiltered, offset: cursors.length * pageSize }
  const previous = cursors.length > 0 ? () => setPosition({ query, cursors: cursors.slice(0, -1) }) : null
  const cursor = resource.value?.next
  const next = cursor ? () => setPosition({ query, cursors: [...cursors, cursor] }) : null
  // Go back one page when the only entry on the last page is removed.
  useEffect(() => void (resource.value?.entries.length === 0 && previous?.()), [resource.value])
  const changeFilter = (part: EntryFilter) => {
    setFilter({ ...filter, ...part })
    setPosition({ query, cursors: [] })
  }
  return {
    text,
    setText,
    query,
    filter,
    changeFilter,
    path,
    resource: { ...resource, value: shown.current },
    previous,
    next,
  }
}
