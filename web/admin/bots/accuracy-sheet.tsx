import { useEffect, useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import { EmptyState } from '../components/section.tsx'
import { Sentence } from '../components/sentence.tsx'
import { Sheet } from '../components/sheet.tsx'
import { formatPercent } from '../reports/report.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { type AdminTranslator, useWords } from '../words.ts'
import { botPath, formatConfidence, percentOf, titleOf } from './bot.ts'
import { EntryLink } from './entry-link.tsx'
import type { Bot, Evaluation } from './types.ts'

/** Evaluates a bot on its own entries, and lets the admin adopt a threshold. */
export function AccuracySheet({ bot, onClose }: { bot: Bot; onClose: () => void }) {
  const say = useWords()
  const site = useSite()
  const [evaluation, setEvaluation] = useState<Evaluation | null>(null)
  const { act, problem } = useAction()
  const run = () => act(async () => setEvaluation(await slowRequest(site, 'GET', `${botPath(bot.name)}/evaluation`)))
  useEffect(() => void run(), [])
  return (
    <Sheet title={say('accuracy.title', { name: titleOf(bot) })} isWide onClose={onClose}>
      <p role="status">
        {!evaluation && !problem && say('accuracy.running')}
        {evaluation && evaluation.questions > 0 && say('accuracy.about', { n: evaluation.questions })}
      </p>
      {problem && (
        <div class="retry">
          <ErrorMessage problem={problem} text="accuracy.failed" />
          <button type="button" class="btn" onClick={() => void run()}>
            {say('again')}
          </button>
        </div>
      )}
      {evaluation?.questions === 0 && <EmptyState title={say('accuracy.none')} text={say('accuracy.none_why')} />}
      {evaluation && evaluation.questions > 0 && (
        <>
          <div class="accuracy-figures">
            <p>
              <b class="num">{percent(evaluation.top1_percent, say)}</b> {say('accuracy.top1')}
            </p>
            <p>
              <b class="num">{percent(evaluation.top3_percent, say)}</b> {say('accuracy.top3')}
            </p>
          </div>
          <Thresholds bot={bot} rows={evaluation.thresholds} />
          {evaluation.confused.length > 0 && <ConfusedEntries pairs={evaluation.confused} />}
        </>
      )}
    </Sheet>
  )
}

const percent = (value: number | null, say: AdminTranslator) => formatPercent(value === null ? null : value / 100, say)

function Thresholds({ bot, rows }: { bot: Bot; rows: Evaluation['thresholds'] }) {
  const say = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const adopt = (threshold: number) =>
    act(() => site.write('PUT', botPath(bot.name), { threshold: percentOf(threshold) / 100 }))
  return (
    <section class="sheet-part">
      <h3>{say('bots.threshold')}</h3>
      <p class="hint">{say('accuracy.thresholds_why', { threshold: formatConfidence(bot.threshold, say) })}</p>
      <table class="thresholds">
        <thead>
          <tr>
            <th>{say('accuracy.threshold')}</th>
            <th class="r">{say('accuracy.coverage')}</th>
            <th class="r">{say('accuracy.precision')}</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {rows.map(({ threshold, coverage_percent, precision_percent }) => {
            const isCurrent = percentOf(threshold) === percentOf(bot.threshold)
            const shown = formatConfidence(threshold, say)
            return (
              <tr key={threshold}>
                <td class="num">{shown}</td>
                <td class="r num">{percent(coverage_percent, say)}</td>
                <td class="r num">{percent(precision_percent, say)}</td>
                <td class="r">
                  <button
                    type="button"
                    class="btn small"
                    aria-label={say(isCurrent ? 'accuracy.current_one' : 'accuracy.use_one', { threshold: shown })}
                    aria-disabled={isCurrent}
                    onClick={() => isCurrent || void adopt(threshold)}
                  >
                    {say(isCurrent ? 'accuracy.current' : 'accuracy.use')}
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
  const say = useWords()
  return (
    <section class="sheet-part">
      <h3>{say('accuracy.confused')}</h3>
      <p class="hint">{say('accuracy.confused_why')}</p>
      <ul class="rows">
        {pairs.map(({ expected, got, count, example }) => (
          <li key={`${expected}/${got}`}>
            <div>
              <Sentence
                textKey="accuracy.mistaken"
                values={{ expected: <EntryLink name={expected} />, got: <EntryLink name={got} /> }}
              />
              <span class="cut" dir="auto">
                {say('accuracy.example', { text: example })}
              </span>
            </div>
            <span class="tag num">{say('accuracy.times', { n: count })}</span>
          </li>
        ))}
      </ul>
    </section>
  )
}
