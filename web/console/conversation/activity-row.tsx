import type { AttributeView, Person } from '../../api/types.ts'
import { botName } from '../../ui/bot.tsx'
import { type ConsoleTranslator, useWords } from '../../ui/console-words.ts'
import { memo } from '../../ui/memo.ts'
import { personName } from '../../ui/names.ts'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { attributeTitle } from '../attribute-title.ts'
import type { ActivityItem } from '../desk/timeline.ts'
import { formatFutureTime } from '../format-time.ts'
import { HandoffCard } from './handoff-card.tsx'

interface ActivityRowProps {
  item: ActivityItem
  people: readonly Person[]
  attributes: readonly AttributeView[]
  me: string
  visitor: string
}

const TEXT_CHARS_MAX = 300

/** Shows an event other than a message, such as an assignment, in one line. */
export const ActivityRow = memo((props: ActivityRowProps) => {
  const { item } = props
  const t = useWords()
  if (item.handoff) return <HandoffCard handoff={item.handoff} at={item.at} attributes={props.attributes} />
  const comment = item.event.comment ?? (item.event.reason && t('did.reason', { text: item.event.reason }))
  return (
    <li class="sys">
      <span>
        <span dir="auto">{describeActivity(props, t)}</span>
        {` · ${timeFormats(t.locale).clock(item.at)}`}
        {comment && (
          <span class="comment" dir="auto">
            {truncate(comment, TEXT_CHARS_MAX)}
          </span>
        )}
      </span>
    </li>
  )
})

function describeActivity({ item, people, attributes, me }: ActivityRowProps, t: ConsoleTranslator): string {
  const { what, by, agent, before, event } = item
  const nameOf = (id: string | null) => (id === me ? t('did.you') : personName(people, id))
  const other = event.bot ? botName(event.bot) : t(by === 'visitor' ? 'con.visitor_short' : 'talk.system')
  const name = by === 'agent' || agent ? nameOf(agent) : other
  const clean = (text = '') => truncate(sanitizeName(text), TEXT_CHARS_MAX)
  switch (what) {
    case 'assigned':
      if (before === me) return t('did.passed_on', { name })
      if (before) return t(agent === me ? 'did.passed_you' : 'did.passed', { before: nameOf(before), name })
      return agent === me ? t('did.assigned_you') : t('did.assigned', { name })
    case 'queued':
      return by === 'agent' ? t('did.queued_by', { name }) : t('did.queued')
    case 'closed':
      return by === 'agent' ? t('did.closed_by', { name }) : t(by === 'visitor' ? 'did.left' : 'did.closed')
    case 'snoozed':
      return t('did.snoozed', { name, time: formatFutureTime(event.until ?? 0, t, item.at) })
    case 'reopened':
      return t(event.conversation === 0 ? 'did.began' : 'did.reopened', { name })
    case 'label':
      return t(event.on === false ? 'did.unlabel' : 'did.label', { name, label: clean(event.label) })
    case 'attribute': {
      const fact = clean(attributeTitle(event.name ?? '', attributes, t))
      return event.value === undefined
        ? t('did.no_attribute', { name, fact })
        : t('did.attribute', { name, fact, value: clean(event.value) })
    }
    case 'rated':
      return t('did.rated', { n: event.score ?? 0 })
    case 'merged':
      return t('did.merged')
    case 'handoff':
      return t('bot.handoff')
    case 'declined':
      return t('did.declined')
  }
}
