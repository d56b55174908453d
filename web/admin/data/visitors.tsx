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

const FOUND_MAX = 20

/** Everything that is kept of a visitor. It comes part by part, and is one file. */
async function fetchExport(site: Site, visitor: string): Promise<string> {
  const events: object[] = []
  for (let after = ''; ; ) {
    const part: ExportPage = await site.api.get(`visitors/${visitor}/export${after && `?after=${after}`}`)
    events.push(...part.events)
    if (!part.next) return JSON.stringify({ session: part.session, earlier: part.earlier, events }, null, 2)
    after = part.next
  }
}

/** Gives out or erases what is known of a visitor. */
export function Visitors() {
  const say = useWords()
  const site = useSite()
  const [query, setQuery] = useState('')
  const [found, setFound] = useState<readonly LineView[] | null>(null)
  const { act, problem } = useAction()
  const search = async () => {
    const asked = new URLSearchParams({
      who: query.trim(),
      state: 'open,waiting,snoozed,closed',
      limit: String(FOUND_MAX),
    })
    const { lines } = await site.api.get<InboxPage>(`inbox?${asked}`)
    setFound(lines)
  }
  const erase = async (line: LineView) => {
    const name = visitorName(line, line.session, say)
    const question = {
      title: say('erase.ask', { name }),
      text: say('erase.why'),
      go: say('erase.go'),
      stay: say('cancel'),
    }
    if (!(await site.confirm(question))) return
    const isErased = await act(() => site.write('DELETE', `visitors/${line.visitor}`))
    if (isErased) setFound((found ?? []).filter(each => each.visitor !== line.visitor))
  }
  const save = (line: LineView) =>
    act(async () => saveFile(`visitor-${line.visitor}.json`, await fetchExport(site, line.visitor), 'application/json'))
  return (
    <>
      <SectionTitle of={say('tab.visitors')} />
      <p class="about">{say('erase.about')}</p>
      <form
        class="plain-form"
        onSubmit={event => {
          event.preventDefault()
          void act(search)
        }}
      >
        <TextField label={say('erase.who')} hint={say('erase.who_why')} required value={query} onText={setQuery} />
        <p class="save-row">
          <button type="submit" class="btn main">
            {say('do.search')}
          </button>
        </p>
      </form>
      <ErrorMessage problem={problem} />
      {found?.length === 0 && <EmptyState title={say('empty.found')} />}
      <ul class="rows">
        {(found ?? []).map(line => (
          <li key={line.session}>
            <div>
              <b dir="auto">{visitorName(line, line.session, say)}</b>{' '}
              <span class="quiet">{timeFormats(say.locale).ago(line.at_ms, say('now'))}</span>
              <span class="cut" dir="auto">
                {line.email ?? line.text}
              </span>
            </div>
            <span class="acts">
              <button type="button" class="btn small" onClick={() => void save(line)}>
                {say('erase.export')}
              </button>
              <button type="button" class="btn small danger" onClick={() => void erase(line)}>
                {say('erase.go')}
              </button>
            </span>
          </li>
        ))}
      </ul>
    </>
  )
}
