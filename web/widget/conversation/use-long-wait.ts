import { useEffect, useState } from 'preact/hooks'
import type { TimelineItem } from '../../protocol/state.ts'

const LONG_WAIT_MS = 120_000

/** Whether the visitor has waited for two minutes, and no agent has written in this conversation. */
export function useLongWait(isWithAgents: boolean, thread: readonly TimelineItem[]): boolean {
  const isUnanswered = isWithAgents && !thread.some(item => item.kind === 'message' && item.from === 'agent')
  const [isLong, setLong] = useState(false)
  useEffect(() => {
    setLong(false)
    if (!isUnanswered) return
    const timer = setTimeout(() => setLong(true), LONG_WAIT_MS)
    return () => clearTimeout(timer)
  }, [isUnanswered])
  return isUnanswered && isLong
}
