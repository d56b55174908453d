import type { EndedItem, JoinedItem, WaitingItem } from '../../protocol/state.ts'
import { useTranslator } from '../../ui/translator.ts'

/** Shows an event between messages, such as an agent joining. */
export function Notice({ item, name }: { item: JoinedItem | WaitingItem | EndedItem; name: string }) {
  const t = useTranslator()
  // `QueuePosition` already shows that the visitor is waiting again.
  if (item.kind === 'waiting') return null
  const text =
    item.kind === 'joined'
      ? t('chat.joined', { name })
      : item.by === 'agent'
        ? t('end.by', { name })
        : t(item.by === 'visitor' ? 'end.you' : 'end.auto')
  return <li class="log-notice">{text}</li>
}
