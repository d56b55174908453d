import type { Bot, BotRecord } from '../../protocol/frames.ts'
import { BotBadge, botName } from '../../ui/bot.tsx'
import { stepName } from './bot-steps.ts'
import { EntryLinks } from './entry-links.tsx'
import { usePartWords } from './part-words.ts'

/** Shows, below a bot's message, which bot answered and which entries it used. */
export function BotFooter({ bot, record, at }: { bot: Bot; record: BotRecord | undefined; at: string }) {
  const t = usePartWords()
  const percent = typeof record?.confidence === 'number' && Math.round(record.confidence * 100)
  return (
    <div class="meta bot-footer">
      {record?.step && (
        <p>
          {stepName(record.step, t)}
          {percent !== false && ` · ${t('bot.confidence', { n: percent })}`}
          {record.entries.length > 0 && ' · '}
          <EntryLinks entries={record.entries} />
        </p>
      )}
      <p>
        <span dir="auto">{botName(bot)}</span> <BotBadge /> · {at}
      </p>
    </div>
  )
}
