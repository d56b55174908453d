import type { Bot } from '../../protocol/frames.ts'
import { BotBadge, botName } from '../../ui/bot.tsx'

/** Names the bot above its messages. Screen readers get the name from each message. */
export function BotLabel({ bot }: { bot: Bot }) {
  return (
    <p class="bot-label" aria-hidden="true">
      <span class="truncate" dir="auto">
        {botName(bot)}
      </span>
      <BotBadge />
    </p>
  )
}
