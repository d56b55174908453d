// Reports chat activity as events to the host page. Only live activity is reported, not history.
import type { Events } from '../npm/index.d.ts'
import { UNKNOWN_SITE } from './api.ts'
import type { Chat, ChatState } from './chat.ts'

type Emit = <E extends keyof Events>(event: E, detail: Events[E]) => void

export function reportEvents(chat: Chat, emit: Emit): void {
  // The site may have loaded before this code did.
  let before: ChatState = { ...chat.state, site: UNKNOWN_SITE, refused: null }
  const report = (state: ChatState) => {
    const { site, unread, queue, refused } = state
    if (site.isLoaded && !before.site.isLoaded) emit('ready', undefined)
    if (site.isOpen !== before.site.isOpen || site.isLoaded !== before.site.isLoaded) {
      emit('availability', { isOpen: site.isOpen, opens: site.opens })
    }
    if (unread !== before.unread) emit('unread', { count: unread })
    if (queue && queue.position !== before.queue?.position) {
      emit('queue:position', { position: queue.position, waitMs: queue.waitMs })
    }
    // A chat link has no host page, and `identify` reports each refusal itself.
    if (refused && refused !== 'link_expired' && refused !== 'identity_refused' && refused !== before.refused)
      emit('error', { reason: refused })
    const failed = (items: typeof state.items) =>
      items.filter(item => item.kind === 'message' && item.delivery === 'failed').length
    if (state.items !== before.items && failed(state.items) > failed(before.items)) {
      emit('error', { reason: 'message_refused' })
    }
    before = state
  }
  report(chat.state)
  chat.subscribe(report)
  chat.onLive = event => {
    const { kind, text = '', from, agent = '', score = 0 } = event
    if (kind === 'message' && from?.kind === 'visitor') {
      // The conversation's key is that of its first message.
      if (chat.state.conversation?.key === event.cid) emit('conversation:started', undefined)
      emit('message:sent', { text })
    } else if (kind === 'message') {
      emit('message:received', { text, agent: from?.kind === 'agent' ? from.id : null })
    } else if (kind === 'assigned') {
      const { name = null } = chat.state.site.agents.find(each => each.agent === agent) ?? {}
      emit('agent:joined', { agent, name })
    } else if (kind === 'closed') emit('conversation:ended', undefined)
    else if (kind === 'rated') emit('rating', { score })
  }
}
