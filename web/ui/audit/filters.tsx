import { matchesQuery } from '../find-text.ts'
import { useSharedWords } from '../shared-words.ts'
import { type Entry, outcomeOf, topicOf } from './sentence.ts'
import type { Topic } from './subjects.ts'

/** An empty field matches everything. `until` is the last day, as `YYYY-MM-DD`. */
export const NO_FILTER = { text: '', who: '', topic: '', outcome: '', until: '' }
export type Filter = typeof NO_FILTER

export const matchesFilter = (entry: Entry, { text, who, topic, outcome }: Filter, sentence: () => string) =>
  (!who || entry.who === who) &&
  (!outcome || outcomeOf(entry) === outcome) &&
  (!topic || topicOf(entry) === topic) &&
  (!text || matchesQuery(`${sentence()} ${entry.target} ${entry.address}`, text))

type Option = readonly [value: string, label: string]

interface Props {
  filter: Filter
  onChange: (filter: Filter) => void
  actors: readonly Option[]
  topics: readonly Topic[]
}

export function Filters({ filter, onChange, actors, topics }: Props) {
  const t = useSharedWords()
  const bind = (field: keyof Filter) => ({
    value: filter[field],
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
      onChange({ ...filter, [field]: currentTarget.value }),
  })
  const select = (field: keyof Filter, label: string, options: readonly Option[]) => (
    <label>
      {label}
      <select class="input" aria-label={label} {...bind(field)}>
        <option value="">{t('audit.all')}</option>
        {options.map(([value, name]) => (
          <option key={value} value={value}>
            {name}
          </option>
        ))}
      </select>
    </label>
  )
  const topicOptions = topics.map(each => [each, t(`audit.topic_${each}`)] as const)
  const outcomes = (['done', 'denied', 'failed', 'unknown'] as const).map(
    each => [each, t(`audit.outcome_${each}`)] as const,
  )
  return (
    <div class="audit-filters">
      <label>
        {t('audit.search')}
        <input class="input" type="search" {...bind('text')} />
      </label>
      {select('who', t('audit.user'), actors)}
      {select('topic', t('audit.topic'), topicOptions)}
      {select('outcome', t('audit.outcome'), outcomes)}
      <label>
        {t('audit.until')}
        <input class="input" type="date" {...bind('until')} />
      </label>
    </div>
  )
}
