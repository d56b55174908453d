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
import { HandoffCard } from './lazy-parts.ts'
import { variantOf } from './variant-label.ts'

interface ActivityRowProps {
  item: ActivityItem
  people: readonly Person[]
  attributes: readonly AttributeView[]
  me: string
  visitor: string
  /** Whether its time names the day, in a log without date separators. */
  showsDay: boolean
}

const TEXT_CHARS_MAX = 300
const RULE_ACTIONS = [
  'say',
  'note',
  'label',
  'unlabel',
  'priority',
  'snooze',
  'transfer',
  'waiting',
  'spam',
  'close',
] as const
const MARKS = ['high', 'urgent', 'waiting', 'spam'] as const

const isMerge = ({ activity, event }: ActivityItem) => activity === 'closed' && event.reason === 'merged'

/** Shows an event other than a message, such as an assignment, in one line. */
export const ActivityRow = memo((props: ActivityRowProps) => {
  const { item } = props
  const t = useWords()
  if (item.handoff) return <HandoffCard handoff={item.handoff} at={item.at} attributes={props.attributes} />
  const reason = isMerge(item) ? undefined : item.event.reason
  const comment = item.event.comment ?? (reason && t('activity.reason', { text: reason }))
  return (
    <li class="activity">
      <span>
        <span dir="auto">{describeActivity(props, t)}</span>
        {` · ${props.showsDay ? formatFutureTime(item.at, t) : timeFormats(t.locale).clock(item.at)}`}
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
  const { activity, by, agent, previousAgent, event } = item
  const nameOf = (id: string | null) => (id === me ? t('activity.you') : personName(people, id))
  const other = event.bot ? botName(event.bot) : t(by === 'visitor' ? 'inbox.visitor_short' : 'conversation.system')
  const name = by === 'agent' || agent ? nameOf(agent) : other
  const clean = (text = '') => truncate(sanitizeName(text), TEXT_CHARS_MAX)
  switch (activity) {
    case 'assigned':
      if (previousAgent === me) return t('activity.transferred_from_you', { name })
      if (previousAgent)
        return t(agent === me ? 'activity.transferred_to_you' : 'activity.transferred', {
          before: nameOf(previousAgent),
          name,
        })
      return agent === me ? t('activity.assigned_to_you') : t('activity.assigned', { name })
    case 'queued':
      return by === 'agent' ? t('activity.queued_by', { name }) : t('activity.queued')
    case 'closed':
      if (isMerge(item)) return t('activity.merged_away')
      return by === 'agent'
        ? t('activity.closed_by', { name })
        : t(by === 'visitor' ? 'activity.closed_by_visitor' : 'activity.closed')
    case 'merged_away':
    case 'merged_here':
    case 'merge_undone':
    case 'linked':
    case 'linked_email':
    case 'side_started':
      return t(`activity.${activity}`)
    case 'new_customer': {
      const [, before, after] = / from (.*) to (.*)\.$/.exec(event.text ?? '') ?? []
      return t('activity.new_customer', { before: clean(before), after: clean(after) })
    }
    case 'snoozed':
      return t('activity.snoozed', { name, time: formatFutureTime(event.until ?? 0, t, item.at) })
    case 'reopened':
      if (by === 'system' && agent) return t('activity.reopened_by_undo', { name })
      return t(event.conversation === 0 ? 'activity.started' : 'activity.reopened', { name })
    case 'label': {
      const found = by === 'agent' ? null : variantOf(event)
      if (found)
        return t(found.variant === 'control' ? 'activity.experiment_control' : 'activity.experiment', {
          experiment: clean(found.experiment),
          variant: clean(found.variant),
        })
      return t(event.on === false ? 'activity.label_removed' : 'activity.label_added', {
        name,
        label: clean(event.label),
      })
    }
    case 'attribute': {
      if (event.name === '$rule') return t('activity.rule', { name: clean(event.value) })
      if (event.name === '$skipped') {
        const skipped = RULE_ACTIONS.filter(action => event.value?.split(',').includes(action))
        return t('activity.skipped', { actions: skipped.map(action => t(`activity.skipped_${action}`)).join(', ') })
      }
      if (event.name === '$undelivered') return t('activity.undelivered', { name: clean(event.value) })
      const fact = clean(attributeTitle(event.name ?? '', attributes, t))
      const mark = event.name?.startsWith('$') ? MARKS.find(each => each === event.value) : undefined
      return event.value === undefined
        ? t('activity.attribute_cleared', { name, fact })
        : t('activity.attribute_set', { name, fact, value: mark ? t(`ticket.${mark}`) : clean(event.value) })
    }
    case 'rated':
      return t('activity.rated', { n: event.score ?? 0 })
    case 'merged':
      return t('activity.merged')
    case 'handoff':
      return t('bot.handoff')
    case 'declined':
      return t('activity.declined')
  }
}
