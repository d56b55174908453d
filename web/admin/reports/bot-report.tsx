import { titleOf } from '../bots/bot.ts'
import type { Bots, BotReport as Report } from '../bots/types.ts'
import { SectionTitle } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Figure } from './figure.ts'
import { FigureButton } from './figure-sheet.tsx'
import { formatPercent, reportPath, shareOfFinished } from './report.ts'

const COLUMNS = ['conversations', 'answers', 'resolved', 'confirmed', 'handed_off'] as const
const NAMES = {
  conversations: 'reports.opened',
  answers: 'reports.answers',
  resolved: 'reports.resolved',
  confirmed: 'reports.confirmed',
  handed_off: 'reports.handed_off',
} as const

type Column = (typeof COLUMNS)[number]

interface Props {
  from: number
  to: number
  zone: string
  onOpen: (figure: Figure) => void
}

/** The metrics of the site's bots. Renders nothing if no bot was active in the period. */
export function BotReport({ onOpen, ...period }: Props) {
  const t = useWords()
  const report = useResource<Report>(reportPath(period, 'bots')).value
  const bots = useResource<Bots>(useSite().role === 'viewer' ? null : 'bots').value?.bots ?? []
  const rows = (report?.bots ?? [])
    .filter(row => COLUMNS.some(column => row[column] > 0))
    .sort((a, b) => b.conversations - a.conversations)
  if (rows.length === 0) return null
  const numbers = new Intl.NumberFormat(t.locale)
  const total = (column: Column) => rows.reduce((sum, row) => sum + row[column], 0)
  const shareOf = (column: Column) => shareOfFinished(total(column), total('resolved'), total('handed_off'))
  const nameOf = ({ id, name }: (typeof rows)[number]) =>
    bots.filter(bot => bot.id === id).map(titleOf)[0] ?? name ?? t('reports.removed_bot')
  /** A value of one bot or of all as a button. */
  const figureOf = (column: Column, value: string, row?: (typeof rows)[number]) => {
    const count = row ? row[column] : total(column)
    const title = `${row ? nameOf(row) : t('nav.bots')} · ${t(NAMES[column])}`
    const query = { ...period, ...(row && { bot: row.id }) }
    return (
      <FigureButton figure={{ title, metric: `bot_${column}`, count, query }} onOpen={onOpen}>
        {value}
      </FigureButton>
    )
  }
  const cellClass = (column: string) =>
    column === 'answers' || column === 'conversations' ? 'align-end numeric hide-on-phone' : 'align-end numeric'
  return (
    <section class="chart-section">
      <SectionTitle text={t('nav.bots')} />
      {report?.partial && <p class="hint">{t('reports.partial')}</p>}
      <dl class="kpi">
        {(['resolved', 'confirmed', 'handed_off'] as const).map(column => (
          <div key={column}>
            <dt>{t(NAMES[column])}</dt>
            <dd>
              {figureOf(column, formatPercent(shareOf(column), t))}
              <small>{t('reports.bot_conversations', { n: total(column) })}</small>
            </dd>
          </div>
        ))}
      </dl>
      <div class="table">
        <table>
          <thead>
            <tr>
              <th>{t('bot_test.bot')}</th>
              {COLUMNS.map(column => (
                <th key={column} class={cellClass(column)}>
                  {t(NAMES[column])}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(row => (
              <tr key={row.id}>
                <td>
                  <span class="truncate" dir="auto">
                    {nameOf(row)}
                  </span>
                </td>
                {COLUMNS.map(column => (
                  <td key={column} class={cellClass(column)}>
                    {figureOf(column, numbers.format(row[column]), row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  )
}
