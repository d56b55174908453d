import { useEffect, useState } from 'preact/hooks'
import type { ChatActions } from '../protocol/actions.ts'
import type { HostActions, HostState } from '../protocol/host.ts'
import type { ChatState } from '../protocol/state.ts'
import { findLast } from '../ui/list.ts'
import { plainTextOf } from '../ui/markdown-parser.ts'
import { useTranslator } from '../ui/translator.ts'
import { type CardContent, MessageCard } from './card.tsx'
import { chime } from './chime.ts'
import { preference, setPreference } from './preferences.ts'

const PREVIEW_CHARS_MAX = 400

interface AlertsProps {
  state: ChatState
  chat: ChatActions
  host: HostActions
  page: HostState
}

/** Alerts the visitor to unseen messages with a sound and a card above the bubble. */
export function Alerts({ state, chat, host, page }: AlertsProps) {
  const t = useTranslator()
  const [dismissed, setDismissed] = useState(preference('dismissed'))
  useEffect(() => {
    if (page.received && (page.view !== 'open' || document.hidden) && !preference('muted')) chime()
  }, [page.received])

  const content = page.view === 'open' ? null : contentOf(state, t('chat.file'))
  if (!content || content.id === dismissed) return null
  const dismiss = () => {
    // Dismissing a message preview does not mark the message as read.
    if (state.card) chat.dismissCard()
    setPreference('dismissed', content.id, page)
    setDismissed(content.id)
  }
  return (
    <MessageCard content={content} site={state.site} host={host} isVisible={page.view === 'card'} onDismiss={dismiss} />
  )
}

/** A trigger's text, an agent's invitation, or the newest unread reply. */
function contentOf(
  { card, items, unread, firstUnread }: ChatState,
  fallbackText: string,
): (CardContent & { id: string }) | null {
  // Until they write, a visitor gets a new session on every page, so a prompt is identified by its text.
  if (card) return { ...card, id: card.kind === 'prompt' ? card.text : `${card.key} ${card.text}` }
  const reply = findLast(items, item => item.kind === 'message' && item.from !== 'visitor' && !item.isRecalled)
  if (!unread || reply?.kind !== 'message' || (reply.seq ?? 0) < (firstUnread ?? 0)) return null
  const text = plainTextOf({ ...reply, text: reply.text.slice(0, PREVIEW_CHARS_MAX) })
  return { id: String(reply.at), text: text || fallbackText, name: reply.bot?.name ?? null, agent: reply.agent }
}
