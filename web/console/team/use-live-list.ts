import { useEffect, useState } from 'preact/hooks'
import type { InboxPage } from '../../api/types.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { pollInterval } from '../desk/poll-interval.ts'
import { useScreen } from '../use-screen.ts'

const POLL_MS = 5000
/** However long a list is, only this many conversations are loaded and shown. */
const ROWS_MAX = 20

export type Line = InboxPage['lines'][number]

export interface LiveList {
  /** The inbox filters, as a query string. */
  query: string
  /** Null until the first response. */
  lines: readonly Line[] | null
  total: number
  /** The last request failed, or a shard was missing from its response. */
  isStale: boolean
}

const emptyList = (query: string): LiveList => ({ query, lines: null, total: 0, isStale: false })

/** Polls the longest-waiting conversations that match `filters`. A new `revision` reloads them at once. */
export function useLiveList(filters: Readonly<Record<string, string>>, revision: number): LiveList {
  const { api } = useScreen().desk
  const query = String(new URLSearchParams(Object.entries(filters).filter(([, value]) => value)))
  const [list, setList] = useState(emptyList(query))
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined
    let latest = 0
    const load = async () => {
      clearTimeout(timer)
      const request = ++latest
      const page = await api.get<InboxPage>(`inbox?${query}&sort=wait&limit=${ROWS_MAX}`).catch(() => null)
      if (request !== latest) return
      setList(before => {
        if (!page) return { ...(before.query === query ? before : emptyList(query)), isStale: true }
        const { lines, total, partial } = page
        return reuseUnchanged(before, { query, lines, total: total ?? lines.length, isStale: partial })
      })
      timer = setTimeout(load, pollInterval(POLL_MS))
    }
    const loadIfVisible = () => document.hidden || load()
    void load()
    document.addEventListener('visibilitychange', loadIfVisible)
    return () => {
      latest++
      clearTimeout(timer)
      document.removeEventListener('visibilitychange', loadIfVisible)
    }
  }, [api, query, revision])
  return list.query === query ? list : emptyList(query)
}
