import type { EndedItem, JoinedItem, WaitingItem } from '../../protocol/state.ts'
import { useTranslator } from '../../ui/translator.ts'

/** What happened between the messages. */
export function Notice({ item, name }: { item: JoinedItem | WaitingItem | EndedItem; name: string }) {
  const say = useTranslator()
  // Waiting again is told by the place in the queue.
  if (item.kind === 'waiting') return null
  const text =
    item.kind === 'joined'
      ? say('talk.joined', { name })
      : item.by === 'agent'
        ? say('end.by', { name })
        : say(item.by === 'visitor' ? 'end.you' : 'end.itself')
  return <li class="between">{text}</li>
}
