import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ConsoleTranslator } from '../../ui/console-words.ts'
import { personName, visitorName } from '../../ui/names.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { Sheet } from '../components/sheet.tsx'
import { Warning } from '../components/warning.tsx'
import { useNames } from '../people/people-data.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type Figure, type Found, findLines } from './figure.ts'

interface ButtonProps {
  figure: Figure
  onOpen: (figure: Figure) => void
  children: ComponentChildren
}

/** A figure that opens its conversations. */
export function FigureButton({ figure, onOpen, children }: ButtonProps) {
  const title = useWords()('reports.show_conversations', { name: figure.title })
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
  const people = useNames()
  const { act, problem, state } = useAction()
  const [found, setFound] = useState<Found | null>(null)
  const load = () =>
    act(async () => {
      const { lines, next, partial } = await findLines(site.api, figure, found?.next ?? null)
      setFound({ lines: [...(found?.lines ?? []), ...lines], next, partial: partial || !!found?.partial })
    })
  useEffect(() => void load(), [])
  const timeZone = String(figure.query.zone)
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'short', timeZone })
  return (
    <Sheet title={figure.title} onClose={onClose} isWide>
      <p class="description">
        {t(`reports.list_${figure.subset}`)} {t('reports.list_hint')}
      </p>
      {found?.partial && <Warning>{t('reports.partial')}</Warning>}
      {found?.lines.length === 0 && found.next === null && <p class="muted">{t('empty.no_results')}</p>}
      <ul class="rows figure-lines">
        {found?.lines.map(line => (
          <li key={line.session}>
            <div>
              <a href={`../console/#all/${line.session}`} target="_blank" rel="noopener" dir="auto">
                {visitorName(line, line.session, t as ConsoleTranslator)}
              </a>{' '}
              {line.score && <span class="tag numeric">{t('reports.score', { n: line.score })}</span>}
              <span class="truncate" dir="auto">
                {line.text}
              </span>
            </div>
            <span class="muted numeric">
              {line.agent && `${personName(people, line.agent)} · `}
              {time.format(line.at_ms)}
            </span>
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
