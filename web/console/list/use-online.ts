import { useEffect, useState } from 'preact/hooks'
import type { OnlineView } from '../../api/types.ts'
import { useScreen } from '../use-screen.ts'

const POLL_MS = 10_000
/** Debounces the request, because scrolling changes the rows many times a second. */
const SETTLE_MS = 300
/** The limit of the API. */
const SESSIONS_MAX = 100

/** Returns the sessions whose visitor has a page open. */
export function useOnline(sessions: readonly string[]): ReadonlySet<string> {
  const { api } = useScreen().desk
  const [online, setOnline] = useState<ReadonlySet<string>>(new Set())
  const query = [...new Set(sessions)].slice(0, SESSIONS_MAX).sort().join()
  useEffect(() => {
    if (!query) return
    let isCurrent = true
    const poll = async () => {
      const path = `visitors/online?sessions=${query}`
      const page = document.hidden ? null : await api.get<{ visitors: OnlineView[] }>(path).catch(() => null)
      if (!isCurrent) return
      if (page) setOnline(new Set(page.visitors.map(({ session }) => session)))
      timer = setTimeout(poll, POLL_MS)
    }
    let timer = setTimeout(poll, SETTLE_MS)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [query])
  return online
}
