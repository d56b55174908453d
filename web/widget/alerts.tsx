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

/** Draws attention to what the visitor has not seen: a sound, and a card above the bubble. */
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
    <MessageCard content={content} site={state.site} host={host} isSeen={page.view === 'card'} onDismiss={dismiss} />
  )
}

/** A trigger's text, an agent's invitation, or the newest unread answer. */
function contentOf(
  { card, items, unread, firstUnread }: ChatState,
  noText: string,
): (CardContent & { id: string }) | null {
  // A visitor who has not written is new on every page, so a trigger is recognized by its text.
  if (card) return { ...card, id: card.kind === 'prompt' ? card.text : `${card.key} ${card.text}` }
  const answer = findLast(items, item => item.kind === 'message' && item.from !== 'visitor' && !item.isRecalled)
  if (!unread || answer?.kind !== 'message' || (answer.seq ?? 0) < (firstUnread ?? 0)) return null
  const text = plainTextOf({ ...answer, text: answer.text.slice(0, PREVIEW_CHARS_MAX) })
  return { id: String(answer.at), text: text || noText, name: answer.bot?.name ?? null, agent: answer.agent }
}
