import { useEffect, useRef, useState } from 'preact/hooks'
import { useResource } from '../site/use-site.ts'
import { pagePath } from './entry.ts'
import type { EntryPage } from './types.ts'

const TYPING_PAUSE_MS = 200

/** Searches the knowledge base on the server, page by page. The last page stays visible while the next one loads. */
export function useEntrySearch(pageSize: number) {
  const [text, setText] = useState('')
  // `cursors` has the last name of each page before the current one.
  const [{ query, cursors }, setPosition] = useState({ query: '', cursors: [] as readonly string[] })
  useEffect(() => {
    if (text.trim() === query) return
    const timer = setTimeout(() => setPosition({ query: text.trim(), cursors: [] }), TYPING_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [text, query])
  const path = pagePath(pageSize, query, cursors.at(-1))
  const resource = useResource<EntryPage>(path)
  const shown = useRef<{ page: EntryPage; query: string; offset: number } | null>(null)
  if (resource.value) shown.current = { page: resource.value, query, offset: cursors.length * pageSize }
  const previous = cursors.length > 0 ? () => setPosition({ query, cursors: cursors.slice(0, -1) }) : null
  const cursor = resource.value?.next
  const next = cursor ? () => setPosition({ query, cursors: [...cursors, cursor] }) : null
  // The last entry of the last page was removed.
  useEffect(() => void (resource.value?.entries.length === 0 && previous?.()), [resource.value])
  return { text, setText, path, resource: { ...resource, value: shown.current }, previous, next }
}
