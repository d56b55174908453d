import type { ComponentChildren } from 'preact'
import type { AttributeView } from '../../api/types.ts'
import { BotAvatar, botName } from '../../ui/bot.tsx'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { attributeTitle } from '../attribute-title.ts'
import type { Handoff } from '../desk/timeline.ts'
import { stepName } from './bot-steps.ts'
import { EntryLinks } from './entry-links.tsx'
import { usePartWords } from './part-words.ts'

const TEXT_CHARS_MAX = 600
const REASONS = [
  'requested',
  'upset',
  'low_confidence',
  'entry',
  'timeout',
  'llm',
  'disabled',
  'taken_over',
  'needs_agent',
] as const

interface HandoffCardProps {
  handoff: Handoff
  at: number
  attributes: readonly AttributeView[]
}

/** Shows why a bot handed off, and the information that it had collected. */
export function HandoffCard({
  handoff: { bot, record, question, summary, entities },
  at,
  attributes,
}: HandoffCardProps) {
  const t = usePartWords()
  const reason = REASONS.find(each => each === record.handoff)
  return (
    <li class="note handoff-card">
      <BotAvatar size={24} />
      <div class="note-body">
        <p>
          <b dir="auto">{botName(bot)}</b>{' '}
          <small>
            {t('bot.handoff')} · {t('conversation.team_only')} · {timeFormats(t.locale).clock(at)}
          </small>
        </p>
        <dl>
          <Fact name={t('bot.reason')}>{reason ? t(`handoff.${reason}`) : record.handoff}</Fact>
          {question && <Fact name={t('bot.question')}>{truncate(question, TEXT_CHARS_MAX)}</Fact>}
          {summary && <Fact name={t('bot.summary')}>{summary}</Fact>}
          {entities.length > 0 && (
            <Fact name={t('bot.entities')}>
              {entities.map(({ name, value }) => (
                <p key={name}>
                  {t('inbox.preview_other', { name: attributeTitle(name, attributes, t), text: sanitizeName(value) })}
                </p>
              ))}
            </Fact>
          )}
          {record.entries.length > 0 && (
            <Fact name={t('bot.entries')}>
              <EntryLinks entries={record.entries} />
            </Fact>
          )}
          {record.steps.length > 0 && (
            <Fact name={t('bot.steps_tried')}>{record.steps.map(step => stepName(step, t)).join(' · ')}</Fact>
          )}
        </dl>
      </div>
    </li>
  )
}

const Fact = ({ name, children }: { name: string; children: ComponentChildren }) => (
  <>
    <dt>{name}</dt>
    <dd dir="auto">{children}</dd>
  </>
)
