import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ConsoleTranslator } from '../../ui/console-words.ts'
import { visitorName } from '../../ui/names.ts'
import { Warning } from '../../ui/warning.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { countUnlisted, type Figure, type Found, readMore } from './figure.ts'
import './figure.css'

interface ButtonProps {
  figure: Figure
  onOpen: (figure: Figure) => void
  children: ComponentChildren
}

/** A figure that opens its conversations, if it counts any. */
export function FigureButton({ figure, onOpen, children }: ButtonProps) {
  const title = useWords()('reports.show_conversations', { name: figure.title })
  if (figure.count <= 0) return <>{children}</>
  return (
    <button type="button" class="figure" aria-haspopup="dialog" title={title} onClick={() => onOpen(figure)}>
      {children}
    </button>
  )
}

/** Lists the conversations behind a figure, with links to the console. */
export function FigureSheet({ figure, onClose }: { figure: Figure; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const [found, setFound] = useState<Found | null>(null)
  const load = () => act(async () => setFound(await readMore(site.api, figure, found)))
  useEffect(() => void load(), [])
  const timeZone = figure.query.zone?.toString()
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'short', timeZone })
  const unlisted = found ? countUnlisted(figure, found) : 0
  return (
    <Sheet title={figure.title} onClose={onClose} isWide>
      <p class="description">{t(figure.metric.endsWith('breached') ? 'reports.list_breached' : 'reports.list')}</p>
      {unlisted > 0 && <Warning>{t('reports.unlisted', { n: unlisted })}</Warning>}
      {found?.entries.length === 0 && found.next === null && <p class="muted">{t('empty.no_results')}</p>}
      <ul class="rows figure-lines">
        {found?.entries.map(({ session, at_ms, count, line }) => (
          <li key={`${session} ${at_ms}`}>
            <div>
              {line ? (
                <a href={`../console/#all/${session}`} target="_blank" rel="noopener" dir="auto">
                  {visitorName(line, session, t as ConsoleTranslator)}
                </a>
              ) : (
                t('reports.list_gone')
              )}{' '}
              {count > 1 && <span class="tag numeric">{t('reports.list_repeated', { n: count })}</span>}
              <span class="truncate" dir="auto">
                {line?.text}
              </span>
            </div>
            <span class="muted numeric">{time.format(at_ms)}</span>
          </li>
        ))}
      </ul>
      <ErrorMessage problem={problem} />
      {(problem || found?.next) && (
        <button type="button" class="btn" aria-disabled={state === 'busy'} onClick={() => void load()}>
          {t(problem ? 'retry' : 'visitor.show_more')}
        </button>
      )}
    </Sheet>
  )
}
