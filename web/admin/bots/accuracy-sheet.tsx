import { useEffect, useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import { EmptyState } from '../components/section.tsx'
import { Sentence } from '../components/sentence.tsx'
import { Sheet } from '../components/sheet.tsx'
import type { Figure } from '../reports/figure.ts'
import { FigureSheet } from '../reports/figure-sheet.tsx'
import { formatPercent } from '../reports/report.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { type AdminTranslator, useWords } from '../words.ts'
import { botPath, formatConfidence, percentOf, titleOf } from './bot.ts'
import { EntryLink } from './entry-link.tsx'
import type { Bot, Evaluation } from './types.ts'
import { VisitorFeedback } from './visitor-feedback.tsx'

/** Evaluates a bot on its own entries, and lets the admin choose a confidence threshold. */
export function AccuracySheet({ bot, onClose }: { bot: Bot; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const [evaluation, setEvaluation] = useState<Evaluation | null>(null)
  const [figure, openFigure] = useState<Figure | null>(null)
  const { act, problem } = useAction()
  const run = () => act(async () => setEvaluation(await slowRequest(site, 'GET', `${botPath(bot.name)}/evaluation`)))
  useEffect(() => void run(), [])
  return (
    <>
      <Sheet title={t('accuracy.title', { name: titleOf(bot) })} isWide onClose={onClose}>
        <p role="status">
          {!evaluation && !problem && t('accuracy.running')}
          {evaluation && evaluation.questions > 0 && t('accuracy.description', { n: evaluation.questions })}
        </p>
        {problem && (
          <div class="retry">
            <ErrorMessage problem={problem} text="accuracy.failed" />
            <button type="button" class="btn" onClick={() => void run()}>
              {t('retry')}
            </button>
          </div>
        )}
        {evaluation?.questions === 0 && (
          <EmptyState title={t('accuracy.not_enough_data')} text={t('accuracy.not_enough_data_hint')} />
        )}
        {evaluation && evaluation.questions > 0 && (
          <>
            <p class="hint">{t('accuracy.caveat')}</p>
            <div class="accuracy-figures">
              <p>
                <b class="numeric">{percent(evaluation.top1_percent, t)}</b> {t('accuracy.top1')}
              </p>
              <p>
                <b class="numeric">{percent(evaluation.top3_percent, t)}</b> {t('accuracy.top3')}
              </p>
            </div>
          </>
        )}
        <VisitorFeedback bot={bot} onOpen={openFigure} />
        {evaluation && evaluation.questions > 0 && (
          <>
            <Thresholds bot={bot} rows={evaluation.thresholds} />
            {evaluation.confused.length > 0 && <ConfusedEntries pairs={evaluation.confused} />}
          </>
        )}
      </Sheet>
      {figure && <FigureSheet figure={figure} onClose={() => openFigure(null)} />}
    </>
  )
}

const percent = (value: number | null, t: AdminTranslator) => formatPercent(value === null ? null : value / 100, t)

function Thresholds({ bot, rows }: { bot: Bot; rows: Evaluation['thresholds'] }) {
  const t = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const applyThreshold = (threshold: number) =>
    act(() => site.write('PUT', botPath(bot.name), { threshold: percentOf(threshold) / 100 }))
  return (
    <section class="sheet-section">
      <h3>{t('bots.threshold')}</h3>
      <p class="hint">{t('accuracy.thresholds_hint', { threshold: formatConfidence(bot.threshold, t) })}</p>
      <table class="thresholds">
        <thead>
          <tr>
            <th>{t('accuracy.threshold')}</th>
            <th class="align-end">{t('accuracy.coverage')}</th>
            <th class="align-end">{t('accuracy.precision')}</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {rows.map(({ threshold, coverage_percent, precision_percent }) => {
            const isCurrent = percentOf(threshold) === percentOf(bot.threshold)
            const formatted = formatConfidence(threshold, t)
            return (
              <tr key={threshold}>
                <td class="numeric">{formatted}</td>
                <td class="align-end numeric">{percent(coverage_percent, t)}</td>
                <td class="align-end numeric">{percent(precision_percent, t)}</td>
                <td class="align-end">
                  <button
                    type="button"
                    class="btn small"
                    aria-label={t(isCurrent ? 'accuracy.current_named' : 'accuracy.use_named', {
                      threshold: formatted,
                    })}
                    aria-disabled={isCurrent}
                    onClick={() => isCurrent || void applyThreshold(threshold)}
                  >
                    {t(isCurrent ? 'accuracy.current' : 'accuracy.use')}
                  </button>
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
      <ErrorMessage problem={problem} />
    </section>
  )
}

function ConfusedEntries({ pairs }: { pairs: Evaluation['confused'] }) {
  const t = useWords()
  return (
    <section class="sheet-section">
      <h3>{t('accuracy.confused')}</h3>
      <p class="hint">{t('accuracy.confused_hint')}</p>
      <ul class="rows">
        {pairs.map(({ expected, got, count, example }) => (
          <li key={`${expected}/${got}`}>
            <div>
              <Sentence
                textKey="accuracy.mistaken"
                values={{ expected: <EntryLink name={expected} />, got: <EntryLink name={got} /> }}
              />
              <span class="truncate" dir="auto">
                {t('accuracy.example', { text: example })}
              </span>
            </div>
            <span class="tag numeric">{t('accuracy.times', { n: count })}</span>
          </li>
        ))}
      </ul>
    </section>
  )
}
