import { useEffect, useState } from 'preact/hooks'
import { findLast } from '../../ui/list.ts'
import { useStore } from '../../ui/store.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'

/** A conversation that was merged with the open one. Its events stay in its own session. */
export interface History {
  session: string
  isTarget: boolean
  /** Its position in the log: the time of the merge, or the end for the target. */
  at: number
}

export function useMergedHistories({ session, view }: ConversationState): History[] {
  const { desk } = useScreen()
  useStore(desk.tickets)
  const [, rerender] = useState(0)
  const ticket = desk.tickets.get(session)
  const sources = ticket?.merge_sources ?? []
  useEffect(() => {
    const stops = sources.map(source => desk.conversation(source).subscribe(() => rerender(count => count + 1)))
    return () => {
      for (const stop of stops) stop()
    }
  }, [sources.join()])
  const histories = sources.map(source => {
    const { items } = desk.conversation(source).state
    const merge = findLast(items, item => item.kind === 'activity' && item.activity === 'closed')
    return { session: source, isTarget: false, at: merge?.at ?? 0 }
  })
  const target = view?.state === 'closed' && ticket?.merge_target
  return target ? [...histories, { session: target, isTarget: true, at: Number.MAX_SAFE_INTEGER }] : histories
}
