import { useEffect, useMemo, useState } from 'preact/hooks'
import { describeChanges, type NameOf, splitTarget, type Wording } from './audit/changes.ts'
import { Filters, matchesFilter, NO_FILTER } from './audit/filters.tsx'
import { addedAgent, rowsOf, type Steps } from './audit/invitations.ts'
import { actionsOf, type Read, readBefore, seqAt } from './audit/read.ts'
import { actorName, customerToReview, type Entry, outcomeOf, sentenceOf } from './audit/sentence.ts'
import { SUBJECTS, type Topic } from './audit/subjects.ts'
import './audit-log.css'
import { useSharedWords } from './shared-words.ts'

export type { AuditPage } from './audit/read.ts'

interface AuditLogProps {
  read: Read
  /** Runs an action and shows its error to the user if it fails. */
  act: (work: () => Promise<void>) => Promise<boolean>
  nameOf?: NameOf
  /** The words of the form that sends the request in a target. */
  wordingOf?: (target: string) => Wording
  /** People to offer in the filter besides those in the loaded entries, such as `agent:a17`. */
  actors?: readonly string[]
  /** The URL of a customer's page. */
  customerUrl?: (session: string) => string
  isCluster?: boolean
}

/** The entries loaded for one value of the filter's `until`, and the seq at which to continue with older ones. */
interface Loaded {
  until: string
  entries: readonly Entry[]
  next: number | null
}

const PAGE = 500
/** Each click on "Show older" adds this many rows, and searches at most `SEARCHED_MAX` more entries for them. */
const ROWS = 100
const SEARCHED_MAX = 10_000
/** How far a result can be behind the start of its action, in entries. */
const RESULT_DISTANCE = 200

/** Lists the actions of admins or operators, newest first. */
export function AuditLog({
  read,
  act,
  nameOf = () => undefined,
  wordingOf,
  actors = [],
  customerUrl,
  isCluster = false,
}: AuditLogProps) {
  const t = useSharedWords()
  const [filter, setFilter] = useState(NO_FILTER)
  const [loaded, setLoaded] = useState<Loaded | null>(null)
  const [clicks, setClicks] = useState(1)
  const [state, setState] = useState<'idle' | 'busy' | 'failed'>('idle')
  const { until } = filter
  const current = loaded?.until === until ? loaded : null
  const endMs = until ? new Date(`${until}T23:59:59.999`).getTime() + 1 : Infinity
  const actions = useMemo(() => actionsOf(current?.entries ?? []), [current])
  const rows = useMemo(() => rowsOf(actions), [actions])
  const changesOf = (steps: Steps) =>
    steps.flatMap(entry => describeChanges(entry, nameOf, t.language, wordingOf?.(entry.target))).join(' · ')
  const stepSentence = (entry: Entry) => sentenceOf(entry, nameOf, t)
  const rowSentence = ([first, ...rest]: Steps) => {
    const agent = rest.length > 0 && addedAgent(first)
    if (!agent) return stepSentence(first)
    return t('audit.invited', { who: actorName(first.who, nameOf, t), name: actorName(`agent:${agent}`, nameOf, t) })
  }
  const matches = (steps: Steps) =>
    steps.some(entry =>
      matchesFilter(entry, filter, () => `${rowSentence(steps)} ${stepSentence(entry)} ${changesOf(steps)}`),
    )
  const found = rows.filter(steps => steps[0].ts_ms < endMs && matches(steps))
  const needsMore =
    !current ||
    (current.next !== null && found.length < clicks * ROWS && current.entries.length < clicks * SEARCHED_MAX)
  useEffect(() => {
    if (!needsMore || state !== 'idle') return
    setState('busy')
    void act(async () => {
      const end = current?.next ?? (await seqAt(read, endMs)) + (until ? RESULT_DISTANCE : 0)
      const { entries, next } = await readBefore(read, end, PAGE)
      setLoaded({ until, entries: [...(current?.entries ?? []), ...entries], next })
    }).then(isDone => setState(isDone ? 'idle' : 'failed'))
  })
  const resume = (count: number) => {
    setClicks(count)
    if (state === 'failed') setState('idle')
  }
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'medium' })
  const known = new Set([...actors, ...actions.map(({ who }) => who), filter.who].filter(Boolean))
  const oldest = current?.next ? current.entries.at(-1) : undefined
  const emptyText = Object.values(filter).some(Boolean) ? t('audit.no_matches') : t('audit.empty')
  return (
    <>
      <Filters
        filter={filter}
        onChange={next => {
          setFilter(next)
          resume(1)
        }}
        actors={[...known].map(who => [who, actorName(who, nameOf, t)] as const)}
        topics={(Object.keys(SUBJECTS) as Topic[]).filter(topic => isCluster || topic !== 'cluster')}
      />
      <button
        type="button"
        class="btn small audit-page"
        onClick={() => {
          setFilter({ ...filter, until: '' })
          setLoaded(null)
          resume(1)
        }}
      >
        {t('audit.show_latest')}
      </button>
      {found.length > 0 && (
        <ol class="audit">
          {found.slice(0, clicks * ROWS).map(steps => (
            <Row
              key={steps[0].seq}
              steps={steps}
              sentence={rowSentence(steps)}
              stepSentence={stepSentence}
              changes={changesOf(steps)}
              time={time.format(steps[0].ts_ms)}
              customerUrl={customerUrl}
            />
          ))}
        </ol>
      )}
      <p class="muted" role="status">
        {!needsMore && found.length === 0 && `${emptyText} `}
        {oldest && found.length < clicks * ROWS && t('audit.searched', { time: time.format(oldest.ts_ms) })}
      </p>
      {(oldest || found.length > clicks * ROWS) && (
        <button type="button" class="btn audit-page" onClick={() => resume(clicks + 1)}>
          {t('audit.show_older')}
        </button>
      )}
    </>
  )
}

interface RowProps {
  steps: Steps
  sentence: string
  stepSentence: (entry: Entry) => string
  changes: string
  time: string
  customerUrl: AuditLogProps['customerUrl']
}

function Row({ steps, sentence, stepSentence, changes, time, customerUrl }: RowProps) {
  const t = useSharedWords()
  const [entry] = steps
  const outcome = outcomeOf(entry)
  const session = customerToReview(entry)
  return (
    <li>
      <details>
        <summary>
          <span>
            {sentence}{' '}
            {outcome !== 'done' && (
              <span class={outcome === 'unknown' ? 'tag' : 'tag warn'}>{t(`audit.outcome_${outcome}`)}</span>
            )}
            {changes && <small class="muted">{changes}</small>}
          </span>
          <span class="muted numeric">{[time, entry.address].filter(Boolean).join(' · ')}</span>
        </summary>
        {steps.map(step => (
          <div key={step.seq}>
            {steps.length > 1 && <small>{stepSentence(step)}</small>}
            <code class="muted">
              {step.method} {splitTarget(step.target).request} {step.status > 0 && `→ ${step.status}`}
            </code>
          </div>
        ))}
      </details>
      {session && customerUrl && (
        <a class="btn small" href={customerUrl(session)} target="_blank" rel="noopener">
          {t('audit.view_customer')}
        </a>
      )}
    </li>
  )
}
