import { useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import type { Figure } from '../reports/figure.ts'
import { FigureButton } from '../reports/figure-sheet.tsx'
import { formatPercent, ratio, shareOfFinished } from '../reports/report.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Bot, BotReport } from './types.ts'

const PERIOD_MS = 30 * 24 * 3_600_000
/** Each count with its name. */
const SHARES = [
  ['confirmed', 'reports.confirmed'],
  ['not_helped', 'accuracy.not_helped'],
  ['handed_off', 'reports.handed_off'],
] as const

/** How a bot did with real visitors in the last 30 days. */
export function VisitorFeedback({ bot, onOpen }: { bot: Bot; onOpen: (figure: Figure) => void }) {
  const t = useWords()
  const [from] = useState(() => Date.now() - PERIOD_MS)
  const { value: report, problem } = useResource<BotReport>(`reports/bots?from=${from}`)
  const row = report?.bots.find(({ id }) => id === bot.id)
  const n = row?.conversations ?? 0
  return (
    <section class="sheet-section">
      <h3>{t('accuracy.visitors')}</h3>
      <ErrorMessage problem={problem} />
      {report?.partial && <p class="hint">{t('reports.partial')}</p>}
      {report && <p class="hint">{n > 0 ? t('accuracy.visitors_hint', { n }) : t('accuracy.no_visitors')}</p>}
      {row && n > 0 && (
        <div class="accuracy-figures">
          {SHARES.map(([part, name]) => (
            <p key={part}>
              <b class="numeric">
                <FigureButton
                  figure={{
                    title: t(name),
                    metric: `bot_${part}`,
                    count: row[part],
                    query: { from, bot: bot.id },
                  }}
                  onOpen={onOpen}
                >
                  {formatPercent(
                    part === 'not_helped'
                      ? ratio(row[part], row.answers)
                      : shareOfFinished(row[part], row.resolved, row.handed_off),
                    t,
                  )}
                </FigureButton>
              </b>{' '}
              {t(name)}
            </p>
          ))}
        </div>
      )}
    </section>
  )
}
