import { useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import type { Figure } from '../reports/figure.ts'
import { FigureButton } from '../reports/figure-sheet.tsx'
import { formatPercent, ratio } from '../reports/report.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Bot, BotReport } from './types.ts'

const PERIOD_MS = 30 * 24 * 3_600_000
/** Each count with the count that it is a share of. */
const SHARES = [
  ['confirmed', 'conversations'],
  ['not_helped', 'answers'],
  ['handed_off', 'conversations'],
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
          {SHARES.map(([part, whole]) => (
            <p key={part}>
              <b class="numeric">
                <FigureButton
                  figure={{
                    title: t(`accuracy.${part}`),
                    metric: `bot_${part}`,
                    count: row[part],
                    query: { from, bot: bot.id },
                  }}
                  onOpen={onOpen}
                >
                  {formatPercent(ratio(row[part], row[whole]), t)}
                </FigureButton>
              </b>{' '}
              {t(`accuracy.${part}`)}
            </p>
          ))}
        </div>
      )}
    </section>
  )
}
