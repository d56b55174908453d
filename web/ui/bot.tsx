import type { Bot } from '../protocol/frames.ts'
import { robot } from './action-icons.ts'
import './bot.css'
import { Icon } from './icon.tsx'
import { sanitizeName, truncate } from './text.ts'
import { useTranslator } from './translator.ts'

const NAME_MAX = 60

export const botName = (bot: Bot) => truncate(sanitizeName(bot.name), NAME_MAX)

export function BotAvatar({ size }: { size: 24 | 28 | 36 }) {
  return (
    <span class={`avatar size-${size} color-3`} aria-hidden="true">
      <Icon path={robot} size={size > 28 ? 20 : 16} />
    </span>
  )
}

export function BotBadge() {
  return <span class="bot-badge">{useTranslator()('chat.bot')}</span>
}
