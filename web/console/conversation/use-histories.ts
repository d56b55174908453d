import { useEffect, useState } from 'preact/hooks'
import { findLast } from '../../ui/list.ts'
import { useStore } from '../../ui/store.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'

/** A conversation that was merged with the open one, or forwarded from it. Its events stay in its own session. */
export interface History {
  session: string
  kind: 'source' | 'target' | 'side'
  /** Its position in the log: the time of the merge or of the forward, or the end for the target. */
  at: number
}

export function useHistories({ session, view }: ConversationState, sides: readonly string[]): History[] {
  const { desk } = useScreen()
  useStore(desk.tickets)
  const [, rerender] = useState(0)
  const ticket = desk.tickets.get(session)
  const sources = ticket?.merge_sources ?? []
  const others = [...sources, ...sides]
  useEffect(() => {
    const stops = others.map(other => desk.conversation(other).subscribe(() => rerender(count => count + 1)))
    return () => {
      for (const stop of stops) stop()
    }
  }, [others.join()])
  const histories = sources.map((source): History => {
    const { items } = desk.conversation(source).state
    const merge = findLast(items, item => item.kind === 'activity' && item.activity === 'closed')
    return { session: source, kind: 'source', at: merge?.at ?? 0 }
  })
  for (const side of sides)
    histories.push({ session: side, kind: 'side', at: desk.conversation(side).state.items[0]?.at ?? 0 })
  const target = view?.state === 'closed' && ticket?.merge_target
  return target ? [...histories, { session: target, kind: 'target', at: Number.MAX_SAFE_INTEGER }] : histories
}
