import { useEffect, useState } from 'preact/hooks'
import type { TimelineItem } from '../../protocol/state.ts'
import { last } from '../../ui/list.ts'

const LONG_WAIT_MS = 120_000

/** Whether the visitor has waited for two minutes for an agent's reply. */
export function useLongWait(isWithAgents: boolean, thread: readonly TimelineItem[]): boolean {
  const since = isWithAgents ? waitingSince(thread) : undefined
  const [isLong, setLong] = useState(false)
  useEffect(() => {
    if (since === undefined) return setLong(false)
    // The device's clock may be behind the node's.
    const waited_ms = Math.max(0, Date.now() - since)
    const timer = setTimeout(() => setLong(true), LONG_WAIT_MS - waited_ms)
    return () => clearTimeout(timer)
  }, [since])
  return since !== undefined && isLong
}

/**
 * When the conversation began, or continued after a bot's last message, or the visitor wrote after an agent's last one.
 * Undefined while an agent has the last word.
 */
export function waitingSince(thread: readonly TimelineItem[]): number | undefined {
  let since: number | undefined
  let isAnswered = false
  for (const item of thread) {
    if (item.kind === 'message' && item.from === 'visitor') isAnswered = false
    if (item.kind === 'message' && item.from === 'agent') isAnswered = true
    if (isAnswered || (item.kind === 'message' && item.bot)) since = undefined
    else if (item.kind !== 'prompt') since ??= item.at
  }
  return isAnswered ? undefined : (since ?? last(thread)?.at)
}
