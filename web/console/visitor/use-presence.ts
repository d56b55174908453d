import { useEffect } from 'preact/hooks'
import type { OnlineView } from '../../api/types.ts'
import { useStore } from '../../ui/store.ts'
import { usePart } from '../conversation/use-part.ts'
import { useScreen } from '../use-screen.ts'

/**
 * Returns the visitor's current visit, null if they are offline, or undefined while that is unknown. If they are known
 * to have disconnected, a visit is checked again at once.
 */
export function usePresence(session: string, hasDisconnected = false): OnlineView | null | undefined {
  const conversation = useScreen().desk.conversation(session)
  useStore(conversation)
  usePart(session, 'presence')
  const { presence } = conversation.state
  const visit = presence?.visitors.find(each => each.session === session)
  useEffect(() => {
    if (hasDisconnected && visit) void conversation.pane.reload('presence')
  }, [session, hasDisconnected])
  // The visitor may be connected to a node that did not respond.
  return visit ?? (presence && !presence.partial ? null : undefined)
}
