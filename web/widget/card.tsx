import { useEffect, useRef } from 'preact/hooks'
import type { HostActions } from '../protocol/host.ts'
import type { Card, SiteInfo } from '../protocol/state.ts'
import { Avatar } from '../ui/avatar.tsx'
import { Icon } from '../ui/icon.tsx'
import { close } from '../ui/icons.ts'
import { sanitizeName } from '../ui/text.ts'
import { useTranslator } from '../ui/translator.ts'
import './card.css'
import { agentName } from './agent-name.ts'

const ESTIMATED_HEIGHT_PX = 92

export type CardContent = Pick<Card, 'text' | 'name' | 'agent'>

interface MessageCardProps {
  content: CardContent
  site: SiteInfo
  host: HostActions
  isVisible: boolean
  onDismiss: () => void
}

/** A message above the bubble, while the panel is closed. */
export function MessageCard({ content: card, site, host, isVisible, onDismiss }: MessageCardProps) {
  const t = useTranslator()
  const root = useRef<HTMLDivElement>(null)
  const name = card.name ?? card.agent?.name ?? site.appearance.name ?? null

  // The card can be measured only once the host page shows it, so its height starts as an estimate.
  useEffect(() => {
    if (!isVisible) host.showCard(ESTIMATED_HEIGHT_PX)
    else if (root.current) {
      const measure = () =>
        host.showCard(Math.ceil(root.current?.getBoundingClientRect().height ?? ESTIMATED_HEIGHT_PX))
      const observer = new ResizeObserver(measure)
      observer.observe(root.current)
      return () => observer.disconnect()
    }
    return undefined
  }, [isVisible, host])
  useEffect(() => () => host.showCard(null), [host])

  return (
    <main ref={root} class="proactive">
      <h1 class="sr-only">{t('chat.title', { name: agentName(null, site, t) })}</h1>
      <button type="button" class="proactive-open" onClick={() => host.open()}>
        <Avatar name={name} picture={card.agent?.picture} id={card.agent?.agent} />
        <span class="proactive-body">
          {name && <b class="truncate">{sanitizeName(name)}</b>}
          <span dir="auto" class="proactive-text">
            {card.text}
          </span>
        </span>
      </button>
      <button type="button" class="icon-button small" aria-label={t('close')} onClick={onDismiss}>
        <Icon path={close} size={14} />
      </button>
    </main>
  )
}
