import { titleOf } from '../bots/bot.ts'
import type { Bots, BotReport as Report } from '../bots/types.ts'
import { SectionTitle } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { formatPercent, ratio, reportPath } from './report.ts'

const COLUMNS = ['conversations', 'answers', 'resolved', 'confirmed', 'handed_off'] as const
const NAMES = {
  conversations: 'reports.opened',
  answers: 'reports.answers',
  resolved: 'reports.resolved',
  confirmed: 'reports.confirmed',
  handed_off: 'reports.handed_off',
} as const

/** The metrics of the site's bots. Renders nothing if no bot was active in the period. */
export function BotReport(period: { from: number; to: number; zone: string }) {
  const t = useWords()
  const report = useResource<Report>(reportPath(period, 'bots')).value
  const bots = useResource<Bots>(useSite().role === 'viewer' ? null : 'bots').value?.bots ?? []
  const rows = (report?.bots ?? [])
    .filter(row => COLUMNS.some(column => row[column] > 0))
    .sort((a, b) => b.conversations - a.conversations)
  if (rows.length === 0) return null
  const numbers = new Intl.NumberFormat(t.locale)
  const total = (column: (typeof COLUMNS)[number]) => rows.reduce((sum, row) => sum + row[column], 0)
  // The percentages are based on the conversations that bots finished, so that open ones do not lower them.
  const finished = total('resolved') + total('handed_off')
  const nameOf = ({ id, name }: (typeof rows)[number]) =>
    bots.filter(bot => bot.id === id).map(titleOf)[0] ?? name ?? t('reports.removed_bot')
  const cellClass = (column: string) =>
    column === 'answers' || column === 'conversations' ? 'align-end numeric hide-on-phone' : 'align-end numeric'
  return (
    <section class="chart-section">
      <SectionTitle text={t('nav.bots')} level={2} />
      {report?.partial && <p class="hint">{t('reports.partial')}</p>}
      <dl class="kpi">
        {(['resolved', 'confirmed', 'handed_off'] as const).map(column => (
          <div key={column}>
            <dt>{t(NAMES[column])}</dt>
            <dd>
              {formatPercent(ratio(Math.min(total(column), finished), finished), t)}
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
                    {numbers.format(row[column])}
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
