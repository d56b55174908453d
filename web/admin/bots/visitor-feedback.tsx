import { useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import { formatPercent, ratio } from '../reports/report.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Bot, BotReport } from './types.ts'

const PERIOD_MS = 30 * 24 * 3_600_000

/** How a bot did with real visitors in the last 30 days. */
export function VisitorFeedback({ bot }: { bot: Bot }) {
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
          <p>
            <b class="numeric">{formatPercent(ratio(row.confirmed, row.conversations), t)}</b> {t('accuracy.confirmed')}
          </p>
          <p>
            <b class="numeric">{formatPercent(ratio(row.not_helped, row.answers), t)}</b> {t('accuracy.not_helped')}
          </p>
          <p>
            <b class="numeric">{formatPercent(ratio(row.handed_off, row.conversations), t)}</b>{' '}
            {t('accuracy.handed_off')}
          </p>
        </div>
      )}
    </section>
  )
}
