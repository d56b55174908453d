import { useEffect, useState } from 'preact/hooks'
import { findLast } from '../../ui/list.ts'
import { useStore } from '../../ui/store.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'

/**
 * A conversation that was merged with the open one, was forwarded from it, or holds its messages from before a sign-in.
 * Its events stay in its own session.
 */
export interface History {
  session: string
  kind: 'source' | 'target' | 'side' | 'earlier'
  /** Its position in the log: the time of the merge or of the forward, or the end for the target. */
  at: number
}

export function useHistories({ session, view, items }: ConversationState, sides: readonly string[]): History[] {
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
    const merge = findLast(
      desk.conversation(source).state.items,
      item => item.kind === 'activity' && item.activity === 'closed',
    )
    return { session: source, kind: 'source', at: merge?.at ?? 0 }
  })
  for (const side of sides)
    histories.push({ session: side, kind: 'side', at: desk.conversation(side).state.items[0]?.at ?? 0 })
  histories.push(...earlierHistories(items))
  const target = view?.state === 'closed' && ticket?.merge_target
  return target ? [...histories, { session: target, kind: 'target', at: Number.MAX_SAFE_INTEGER }] : histories
}

/** The sessions in which the visitor chatted before they signed in, each just above the line about that. */
export function earlierHistories(items: ConversationState['items']): History[] {
  return items.flatMap((item): History[] =>
    item.kind === 'activity' && item.activity === 'merged' && item.event.earlier && item.event.upto
      ? [{ session: item.event.earlier, kind: 'earlier', at: item.at - 1 }]
      : [],
  )
}
