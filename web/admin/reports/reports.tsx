import { useMemo, useState } from 'preact/hooks'
import { save as saveIcon } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { Icon } from '../../ui/icon.tsx'
import { saveFile } from '../../ui/save-file.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { SelectField } from '../components/form.tsx'
import { AsyncContent, EmptyState, SectionTitle } from '../components/section.tsx'
import { type Desk, useNames } from '../people/people-data.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { BotReport } from './bot-report.tsx'
import { BarChart, LineChart } from './charts.tsx'
import {
  formatDuration,
  formatPercent,
  localTimeZone,
  periodOf,
  queryOf,
  type Report,
  type ReportMetrics,
  ratio,
} from './report.ts'
import './reports.css'

const PERIODS = ['7', '30', '90'] as const

/** What happened, in four figures, two charts and a table. */
export function Reports() {
  const say = useWords()
  const site = useSite()
  const [days, setDays] = useState<(typeof PERIODS)[number]>('7')
  const [team, setTeam] = useState('')
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const { from, to, before } = useMemo(() => periodOf(Number(days), Date.now()), [days])
  const { act, problem } = useAction()
  const asked = { from, to, team, zone: localTimeZone() }
  const byDay = queryOf({ ...asked, group_by: 'day' })
  const known = useResource<Report>(byDay)
  const total = useResource<Report>(queryOf(asked)).value?.rows[0]
  const earlier = useResource<Report>(queryOf({ ...asked, from: before, to: from })).value?.rows[0]
  const save = async () => {
    const group_by = team ? 'day' : 'day,agent'
    const table = await site.api.getFile(queryOf({ ...asked, group_by, format: 'csv' }))
    saveFile('everdesk-report.csv', table, 'text/csv')
  }
  return (
    <>
      <SectionTitle of={say('nav.reports')}>
        <SelectField
          isBare
          label={say('rep.period')}
          value={days}
          options={PERIODS.map(count => [count, say('rep.days', { n: Number(count) })] as const)}
          onPick={setDays}
        />
        {teams.length > 0 && (
          <SelectField
            isBare
            label={say('con.teams')}
            value={team}
            options={[['', say('rep.all_teams')], ...teams.map(each => [each.team, each.name] as const)]}
            onPick={setTeam}
          />
        )}
        <button
          type="button"
          class="ib"
          aria-label={say('rep.csv')}
          title={say('rep.csv')}
          onClick={() => void act(save)}
        >
          <Icon path={saveIcon} size={16} />
        </button>
      </SectionTitle>
      <ErrorMessage problem={problem} />
      {total && <SummaryCards total={total} earlier={earlier} />}
      <AsyncContent path={byDay} known={known}>
        {report => (
          <>
            {report.partial && <p class="strip warn">{say('rep.partial')}</p>}
            {report.rows.some(({ opened, closed }) => opened + closed > 0) ? (
              <Charts rows={report.rows} />
            ) : (
              <EmptyState title={say('rep.nothing')} text={say('rep.days', { n: Number(days) })} />
            )}
          </>
        )}
      </AsyncContent>
      {!team && <AgentTable path={queryOf({ from, to, zone: localTimeZone(), group_by: 'agent' })} />}
      {!team && <BotReport from={from} to={to} />}
    </>
  )
}

function SummaryCards({ total, earlier }: { total: ReportMetrics; earlier: ReportMetrics | undefined }) {
  const say = useWords()
  const figure = new Intl.NumberFormat(say.locale)
  const change = earlier && earlier.opened > 0 ? total.opened / earlier.opened - 1 : null
  const { first_response: first, abandonment, csat } = total
  const figures = [
    {
      name: say('rep.opened'),
      value: figure.format(total.opened),
      about:
        change === null ? '' : say('rep.change', { share: formatPercent(change, say, { signDisplay: 'exceptZero' }) }),
    },
    {
      name: say('rep.first'),
      value: formatDuration(first.p50, say),
      about: first.p90 === null ? '' : say('rep.within', { time: formatDuration(first.p90, say) }),
    },
    {
      name: say('rep.gave_up'),
      value: formatPercent(ratio(total.abandoned, total.closed), say),
      about: total.abandoned
        ? say('rep.after', { n: total.abandoned, time: formatDuration(abandonment.p50, say) })
        : '',
    },
    {
      name: say('rep.satisfied'),
      value: formatPercent(csat.satisfied === null ? null : csat.satisfied / 100, say),
      about: say('rep.ratings', { n: csat.ratings }),
    },
  ]
  return (
    <dl class="kpi">
      {figures.map(({ name, value, about }) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>
            {value}
            <small>{about}</small>
          </dd>
        </div>
      ))}
    </dl>
  )
}

function Charts({ rows }: { rows: readonly ReportMetrics[] }) {
  const say = useWords()
  const figure = new Intl.NumberFormat(say.locale)
  const isLong = rows.length > 10
  const day = new Intl.DateTimeFormat(say.locale, isLong ? { day: 'numeric', month: 'short' } : { weekday: 'short' })
  const columns = rows.map(({ from }, at) => ({
    key: String(from),
    label: at === rows.length - 1 ? say('rep.today') : day.format(from),
  }))
  const opened = rows.map(row => row.opened)
  const half = rows.map(row => row.first_response.p50)
  const most = rows.map(row => row.first_response.p90)
  const time = (ms: number | null) => formatDuration(ms, say)
  return (
    <>
      <section class="chart-part">
        <h2 class="label">{say('rep.a_day')}</h2>
        <BarChart
          title={`${say('rep.a_day')}: ${opened.map(count => figure.format(count)).join(', ')}`}
          columns={columns}
          values={opened}
          format={count => figure.format(count)}
        />
      </section>
      {half.some(ms => ms !== null) && (
        <section class="chart-part">
          <h2 class="label">{say('rep.first_by_day')}</h2>
          <LineChart
            title={`${say('rep.first_by_day')}: ${half.map(time).join(', ')}`}
            columns={columns}
            lines={[
              { name: say('rep.half'), values: half },
              { name: say('rep.nine'), values: most },
            ]}
            format={ms => (ms ? time(ms) : '0')}
          />
        </section>
      )}
      <details>
        <summary>{say('rep.as_table')}</summary>
        <div class="table">
          <table>
            <thead>
              <tr>
                <th>{say('hours.date')}</th>
                <th class="r">{say('rep.opened')}</th>
                <th class="r">{say('rep.half')}</th>
                <th class="r">{say('rep.nine')}</th>
              </tr>
            </thead>
            <tbody>
              {rows.map((row, at) => (
                <tr key={row.from}>
                  <td>{columns[at]?.label}</td>
                  <td class="r num">{figure.format(row.opened)}</td>
                  <td class="r num">{time(row.first_response.p50)}</td>
                  <td class="r num">{time(row.first_response.p90)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </details>
    </>
  )
}

function AgentTable({ path }: { path: string }) {
  const say = useWords()
  const people = useNames()
  const known = useResource<Report>(path)
  const figure = new Intl.NumberFormat(say.locale, { maximumFractionDigits: 1 })
  const atOnce = ({ presence }: ReportMetrics) => presence && ratio(presence.load, presence.online + presence.busy)
  const rows = (known.value?.rows ?? []).filter(({ agent }) => agent).sort((a, b) => b.closed - a.closed)
  if (rows.length === 0) return null
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            <th>{say('rep.person')}</th>
            <th class="r">{say('rep.closed')}</th>
            <th class="r">{say('rep.first')}</th>
            <th class="r not-on-phone">{say('who.at_once')}</th>
            <th class="r not-on-phone">{say('rep.satisfied')}</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(row => {
            const name = people.find(({ agent }) => agent === row.agent)?.name ?? row.agent ?? ''
            const busy = atOnce(row)
            return (
              <tr key={row.agent}>
                <td>
                  <span class="person">
                    <Avatar name={name} id={row.agent ?? ''} size={24} />
                    <span class="cut" dir="auto">
                      {name}
                    </span>
                  </span>
                </td>
                <td class="r num">{figure.format(row.closed)}</td>
                <td class="r num">{formatDuration(row.first_response.p50, say)}</td>
                <td class="r num not-on-phone">{busy === null ? '–' : figure.format(busy)}</td>
                <td class="r num not-on-phone">
                  {formatPercent(row.csat.satisfied === null ? null : row.csat.satisfied / 100, say)}
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </div>
  )
}
