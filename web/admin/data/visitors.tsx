import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import type { InboxPage } from '../../api/types.ts'
import type { LineView } from '../../protocol/agent-frames.ts'
import { visitorName } from '../../ui/names.ts'
import { saveFile } from '../../ui/save-file.ts'
import { timeFormats } from '../../ui/times.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { TextField } from '../components/form.tsx'
import { EmptyState, SectionTitle } from '../components/section.tsx'
import type { Site } from '../site/site.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type ExportPage = SiteSchema<'Export'>

const RESULTS_MAX = 20

/** Fetches all stored data of a visitor page by page, and combines it into one JSON document. */
async function fetchExport(site: Site, visitor: string): Promise<string> {
  const events: object[] = []
  for (let after = ''; ; ) {
    const page: ExportPage = await site.api.get(`visitors/${visitor}/export${after && `?after=${after}`}`)
    events.push(...page.events)
    if (!page.next) return JSON.stringify({ session: page.session, earlier: page.earlier, events }, null, 2)
    after = page.next
  }
}

/** Exports or erases a visitor's data. */
export function Visitors() {
  const t = useWords()
  const site = useSite()
  const [query, setQuery] = useState('')
  const [found, setFound] = useState<readonly LineView[] | null>(null)
  const { act, problem } = useAction()
  const search = async () => {
    const params = new URLSearchParams({
      who: query.trim(),
      state: 'open,waiting,snoozed,closed',
      limit: String(RESULTS_MAX),
    })
    const { lines } = await site.api.get<InboxPage>(`inbox?${params}`)
    setFound(lines)
  }
  const erase = async (line: LineView) => {
    const name = visitorName(line, line.session, t)
    const question = {
      title: t('erase.confirm', { name }),
      text: t('erase.warning'),
      confirmLabel: t('erase.submit'),
      cancelLabel: t('cancel'),
    }
    if (!(await site.confirm(question))) return
    const isErased = await act(() => site.write('DELETE', `visitors/${line.visitor}`))
    if (isErased) setFound((found ?? []).filter(each => each.visitor !== line.visitor))
  }
  const save = (line: LineView) =>
    act(async () => saveFile(`visitor-${line.visitor}.json`, await fetchExport(site, line.visitor), 'application/json'))
  return (
    <>
      <SectionTitle text={t('tab.visitors')} />
      <p class="description">{t('erase.description')}</p>
      <form
        class="plain-form"
        onSubmit={event => {
          event.preventDefault()
          void act(search)
        }}
      >
        <TextField label={t('erase.visitor')} hint={t('erase.visitor_hint')} required value={query} onText={setQuery} />
        <p class="save-row">
          <button type="submit" class="btn primary">
            {t('action.search')}
          </button>
        </p>
      </form>
      <ErrorMessage problem={problem} />
      {found?.length === 0 && <EmptyState title={t('empty.no_results')} />}
      <ul class="rows">
        {(found ?? []).map(line => (
          <li key={line.session}>
            <div>
              <b dir="auto">{visitorName(line, line.session, t)}</b>{' '}
              <span class="muted">{timeFormats(t.locale).ago(line.at_ms, t('now'))}</span>
              <span class="truncate" dir="auto">
                {line.email ?? line.text}
              </span>
            </div>
            <span class="actions">
              <button type="button" class="btn small" onClick={() => void save(line)}>
                {t('erase.export')}
              </button>
              <button type="button" class="btn small danger" onClick={() => void erase(line)}>
                {t('erase.submit')}
              </button>
            </span>
          </li>
        ))}
      </ul>
    </>
  )
}
