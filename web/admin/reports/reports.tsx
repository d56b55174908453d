import { useEffect, useMemo, useState } from 'preact/hooks'
import type { DeskView } from '../../api/types.ts'
import { siteZone } from '../../ui/site-days.ts'
import { Warning } from '../../ui/warning.tsx'
import { SegmentedControl, SelectField, TextField } from '../components/form.tsx'
import { AsyncContent, EmptyState, PageActions } from '../components/section.tsx'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { BotReport } from './bot-report.tsx'
import { Breakdown } from './breakdown.tsx'
import { countMetricOf, DIMENSIONS, type Dimension, useDimensions } from './dimensions.ts'
import { ExportMenu } from './export-menu.tsx'
import type { Figure } from './figure.ts'
import { FigureSheet } from './figure-sheet.tsx'
import {
  DAYS_MAX,
  DAYS_MAX_BY_DIMENSION,
  DAYS_MAX_BY_HOUR,
  type DateRange,
  type Period,
  PRESETS,
  type Preset,
  periodOf,
  rangeOf,
  wholeDaysOf,
} from './period.ts'
import { countChats, type Report, reportPath } from './report.ts'
import './reports.css'
import { SummaryCards } from './summary-cards.tsx'
import { type Interval, Trends } from './trends.tsx'

/** The site's metrics for a date range, optionally for one agent, team, label or channel. */
export function Reports() {
  const { value: desk, problem } = useResource<DeskView>('desk')
  const zone = siteZone(desk?.rules?.hours)
  return desk || problem ? <ReportsInZone key={zone} zone={zone} /> : null
}

function ReportsInZone({ zone }: { zone: string }) {
  const t = useWords()
  const [choice, setChoice] = useState<Preset | DateRange>('7')
  const [returns, setReturns] = useState(0)
  useEffect(() => {
    const count = () => document.hidden || setReturns(before => before + 1)
    document.addEventListener('visibilitychange', count)
    return () => document.removeEventListener('visibilitychange', count)
  }, [])
  /** `team:t1`, or empty for all conversations. */
  const [filter, setFilter] = useState('')
  const names = useDimensions()
  // The figures are brought up to date with each choice, and when the user returns to the tab.
  const now = useMemo(Date.now, [choice, filter, returns])
  const preset = typeof choice === 'string' ? choice : 'custom'
  const range = typeof choice === 'string' ? rangeOf(choice, now, zone) : choice
  const period = periodOf(range, now, zone)
  const dimension = DIMENSIONS.find(each => filter.startsWith(`${each}:`))
  const filters = DIMENSIONS.flatMap(each =>
    [...names[each]].map(
      ([id, name]) => [`${each}:${id}`, t('reports.filter_by', { dimension: t(`reports.${each}`), name })] as const,
    ),
  )
  const pickPreset = (next: Preset | 'custom') => setChoice(next === 'custom' ? range : next)
  const presetName = (each: Preset) =>
    each === 'today' || each === 'yesterday' ? t(`reports.${each}`) : t('reports.days', { n: Number(each) })
  const daysMax = dimension ? DAYS_MAX_BY_DIMENSION : DAYS_MAX
  return (
    <>
      <PageActions>
        <SelectField
          isLabelHidden
          label={t('reports.period')}
          value={preset}
          options={[...PRESETS.map(each => [each, presetName(each)] as const), ['custom', t('reports.custom')]]}
          onPick={pickPreset}
        />
        <SelectField
          isLabelHidden
          label={t('reports.filter')}
          value={filter}
          options={[['', t('reports.all')], ...filters]}
          onPick={setFilter}
        />
      </PageActions>
      {preset === 'custom' && (
        <div class="plain-form two-columns">
          {(['first', 'last'] as const).map(end => (
            <TextField
              key={end}
              label={t(`reports.${end}_day`)}
              type="date"
              value={range[end]}
              onText={date => setChoice({ ...range, [end]: date })}
            />
          ))}
        </div>
      )}
      {period && period.days <= daysMax ? (
        <Results
          period={period}
          choice={choice}
          zone={zone}
          dimension={dimension}
          filter={dimension ? { [dimension]: filter.slice(dimension.length + 1) } : {}}
        />
      ) : (
        <div role="alert">
          <Warning>{t('reports.invalid_range', { n: daysMax })}</Warning>
        </div>
      )}
    </>
  )
}

interface ResultsProps {
  period: Period
  choice: Preset | DateRange
  zone: string
  /** The dimension that `filter` applies to. */
  dimension: Dimension | undefined
  filter: Readonly<Record<string, string>>
}

function Results({ period, choice, zone, dimension, filter }: ResultsProps) {
  const t = useWords()
  const { from, to, days, previous } = period
  const [chosenInterval, chooseInterval] = useState<Interval>('day')
  const [breakdown, setBreakdown] = useState<Dimension>('agent')
  const [figure, openFigure] = useState<Figure | null>(null)
  const interval = days === 1 ? 'hour' : days > DAYS_MAX_BY_HOUR ? 'day' : chosenInterval
  const query = { from, to, zone, ...filter }
  const trendsPath = reportPath({ ...query, group_by: interval })
  const trends = useResource<Report>(trendsPath)
  const total = useResource<Report>(reportPath(query)).value?.rows[0]
  const previousTotal = useResource<Report>(reportPath({ ...query, ...previous })).value?.rows[0]
  const hasBreakdown = !dimension && days <= DAYS_MAX_BY_DIMENSION
  const byChannel = useResource<Report>(hasBreakdown ? reportPath({ ...query, group_by: 'channel' }) : null).value
  return (
    <>
      <ExportMenu
        query={query}
        listTimes={() => wholeDaysOf(choice, Date.now(), zone)}
        groupings={hasBreakdown ? [interval, ...DIMENSIONS] : [interval]}
      >
        {days > 1 && days <= DAYS_MAX_BY_HOUR && (
          <SegmentedControl
            label={t('reports.interval')}
            value={interval}
            options={[
              ['day', t('reports.by_day')],
              ['hour', t('reports.by_hour')],
            ]}
            onPick={chooseInterval}
          />
        )}
      </ExportMenu>
      {total && (
        <SummaryCards
          total={total}
          previousTotal={previousTotal}
          chats={byChannel && countChats(byChannel.rows)}
          count={countMetricOf(dimension)}
          query={query}
          onOpen={openFigure}
        />
      )}
      <AsyncContent path={trendsPath} resource={trends}>
        {({ partial, rows }) => (
          <>
            {partial && <Warning>{t('reports.partial')}</Warning>}
            {rows.some(row => row.opened + row.closed + row.first_response.count > 0) ? (
              <Trends
                rows={rows}
                query={query}
                interval={interval}
                count={countMetricOf(dimension)}
                onOpen={openFigure}
              />
            ) : (
              <EmptyState title={t('reports.empty')} text={t('reports.empty_hint')} />
            )}
          </>
        )}
      </AsyncContent>
      {hasBreakdown && <Breakdown query={query} dimension={breakdown} onDimension={setBreakdown} onOpen={openFigure} />}
      {hasBreakdown && <BotReport from={from} to={to} zone={zone} onOpen={openFigure} />}
      {figure && <FigureSheet figure={figure} onClose={() => openFigure(null)} />}
    </>
  )
}
