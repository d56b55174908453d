import type { ComponentChildren } from 'preact'
import type { AttributeView } from '../../api/types.ts'
import { BotAvatar, botName } from '../../ui/bot.tsx'
import { useWords } from '../../ui/console-words.ts'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { attributeTitle } from '../attribute-title.ts'
import type { Handoff } from '../desk/timeline.ts'
import { stepName } from './bot-steps.ts'
import { EntryLinks } from './entry-links.tsx'

const TEXT_CHARS_MAX = 600
const REASONS = ['requested', 'upset', 'low_confidence', 'entry', 'timeout', 'llm', 'disabled', 'taken_over'] as const

interface HandoffCardProps {
  handoff: Handoff
  at: number
  attributes: readonly AttributeView[]
}

/** Shows why a bot handed off, and what it had found out by then. */
export function HandoffCard({
  handoff: { bot, record, question, summary, entities },
  at,
  attributes,
}: HandoffCardProps) {
  const say = useWords()
  const reason = REASONS.find(each => each === record.handoff)
  return (
    <li class="note handoff-card">
      <BotAvatar size={24} />
      <div class="note-lines">
        <p>
          <b dir="auto">{botName(bot)}</b>{' '}
          <small>
            {say('bot.handoff')} · {say('talk.only_team')} · {timeFormats(say.locale).clock(at)}
          </small>
        </p>
        <dl>
          <Fact name={say('bot.reason')}>{reason ? say(`handoff.${reason}`) : record.handoff}</Fact>
          {question && <Fact name={say('bot.question')}>{truncate(question, TEXT_CHARS_MAX)}</Fact>}
          {summary && <Fact name={say('bot.summary')}>{summary}</Fact>}
          {entities.length > 0 && (
            <Fact name={say('bot.entities')}>
              {entities.map(({ name, value }) => (
                <p key={name}>
                  {say('con.they_said', { name: attributeTitle(name, attributes, say), text: sanitizeName(value) })}
                </p>
              ))}
            </Fact>
          )}
          {record.entries.length > 0 && (
            <Fact name={say('bot.entries')}>
              <EntryLinks entries={record.entries} />
            </Fact>
          )}
          {record.steps.length > 0 && (
            <Fact name={say('bot.tried')}>{record.steps.map(step => stepName(step, say)).join(' · ')}</Fact>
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
