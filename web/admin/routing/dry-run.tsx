import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { CHANNELS } from '../../ui/channels.ts'
import { factName } from '../../ui/conditions/facts.ts'
import { clauseOf, rowsOf } from '../../ui/conditions/rows.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { Sentence, SentenceValue } from '../components/sentence.tsx'
import { type TeamSettings, useNames } from '../people/people-data.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { EMAIL_FACTS, useFacts } from './facts.ts'
import type { Route } from './rules.ts'
import { useConditionWords } from './words.ts'

type DryRun = SiteResponse<'DryRunView'>

const CHANNEL = 'channel'

interface Props {
  routes: readonly Route[]
  teams: readonly TeamSettings[]
}

/** Tests who would get a conversation now. The form has only the fields that the rules use. */
export function DryRunSection({ routes, teams }: Props) {
  const t = useConditionWords()
  const site = useSite()
  const known = useFacts('routes')
  const [values, setValues] = useState<Readonly<Record<string, string>>>({})
  const [lastRun, setLastRun] = useState<{ result: DryRun; routes: readonly Route[] } | null>(null)
  const { act, problem, state } = useAction()
  const rows = routes.flatMap(({ when = [] }) => when.map(clauseOf)).flatMap(rowsOf)
  const facts = [...new Set(rows.map(({ fact }) => fact))]
  const set = (fact: string, value: string) => {
    setValues({ ...values, [fact]: value })
    setLastRun(null)
  }
  // Only an email has a mailbox and a subject.
  const isEmail = Object.values(EMAIL_FACTS).some(fact => values[fact]?.trim())
  const channel = values[CHANNEL] ?? (isEmail ? 'email' : 'web')
  const run = async () => {
    const filled = facts.filter(fact => fact !== CHANNEL && values[fact]?.trim())
    const body = {
      facts: Object.fromEntries(filled.map(fact => [fact, values[fact]?.trim()])),
      channel,
    }
    const result = await site.write<DryRun>('POST', 'rules/dry-run', body, { changes: [] })
    setLastRun({ result, routes })
  }
  return (
    <section class="dry-run">
      <SectionTitle text={t('routing_test.title')} />
      <p class="description">
        {t(facts.length > 0 ? 'routing_test.description' : 'routing_test.description_no_rules')}
      </p>
      <form
        onSubmit={event => {
          event.preventDefault()
          void act(run)
        }}
      >
        {facts.map(fact =>
          fact === CHANNEL ? (
            <SelectField
              key={fact}
              label={factName(known, fact)}
              value={channel}
              options={CHANNELS.map(name => [name, t(`channel.${name}`)] as const)}
              onPick={value => set(fact, value)}
            />
          ) : fact === EMAIL_FACTS.mailbox ? (
            <SelectField
              key={fact}
              label={factName(known, fact)}
              value={values[fact] ?? ''}
              options={[['', t('condition.no_mailbox')], ...(known.get(fact)?.values ?? [])]}
              onPick={value => set(fact, value)}
            />
          ) : (
            <TextField
              key={fact}
              label={factName(known, fact)}
              value={values[fact] ?? ''}
              onText={value => set(fact, value)}
            />
          ),
        )}
        <button type="submit" class="btn" disabled={state === 'busy'}>
          {t('routing_test.submit')}
        </button>
      </form>
      <ErrorMessage problem={problem} />
      <div role="status">{lastRun?.routes === routes && <Outcome result={lastRun.result} allTeams={teams} />}</div>
    </section>
  )
}

/** Shows the matching rule, and who would get the conversation in each eligible team. */
function Outcome({ result, allTeams }: { result: DryRun; allTeams: readonly TeamSettings[] }) {
  const { route, teams, closed_until_ms } = result
  const t = useWords()
  const names = useNames()
  return (
    <>
      <p>{route === null ? t('routing_test.no_rule') : t('routing_test.rule_matches', { n: route + 1 })}</p>
      <ul>
        {teams.map(({ team, agent, is_possible }) => {
          const name =
            team === null ? t('routing_test.all_agents') : (allTeams.find(each => each.team === team)?.name ?? team)
          const placeholders = {
            team: <SentenceValue>{name}</SentenceValue>,
            who: <SentenceValue>{names.find(each => each.agent === agent)?.name ?? agent}</SentenceValue>,
          }
          const outcome = agent
            ? 'routing_test.assigned'
            : !is_possible
              ? 'routing_test.no_skilled_agent'
              : closed_until_ms === null
                ? 'routing_test.queued'
                : 'routing_test.queued_until_open'
          return (
            <li key={team ?? ''} class={is_possible ? '' : 'error'}>
              <Sentence textKey={outcome} values={placeholders} />
            </li>
          )
        })}
      </ul>
    </>
  )
}
