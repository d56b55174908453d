import { useState } from 'preact/hooks'
import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import { visitorName } from '../../ui/names.ts'
import { saveFile } from '../../ui/save-file.ts'
import { timeFormats } from '../../ui/times.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { TextField } from '../components/form.tsx'
import { EmptyState, SectionTitle } from '../components/section.tsx'
import { Warning } from '../components/warning.tsx'
import type { Site } from '../site/site.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { findCustomers, type SearchResult } from './find-customers.ts'

type ExportPage = SiteSchema<'Export'>
type Customer = SiteResponse<'Customer'>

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
  const [found, setFound] = useState<SearchResult | null>(null)
  const { act, problem } = useAction()
  const search = async () => setFound(await findCustomers(site.api, query))
  const nameOf = ({ session, name, email, phone, user }: Customer) =>
    visitorName({ session, name: name ?? email ?? phone ?? user }, session, t)
  const erase = async (customer: Customer) => {
    const name = nameOf(customer)
    const question = {
      title: t('erase.confirm', { name }),
      text: t('erase.warning'),
      confirmLabel: t('erase.submit'),
      cancelLabel: t('cancel'),
    }
    if (!(await site.confirm(question))) return
    const isErased = await act(() => site.write('DELETE', `visitors/${customer.visitor}`))
    if (isErased && found) setFound({ ...found, customers: found.customers.filter(each => each !== customer) })
  }
  const save = ({ visitor }: Customer) =>
    act(async () => saveFile(`visitor-${visitor}.json`, await fetchExport(site, visitor), 'application/json'))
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
      {found?.partial && <Warning>{t('reports.partial')}</Warning>}
      {found?.customers.length === 0 && <EmptyState title={t('empty.no_results')} />}
      <ul class="rows">
        {found?.customers.map(customer => (
          <li key={customer.session}>
            <div>
              <b dir="auto">{nameOf(customer)}</b>{' '}
              <span class="muted">{timeFormats(t.locale).ago(customer.at_ms, t('now'))}</span>
              <span class="truncate" dir="auto">
                {customer.email ?? customer.phone ?? customer.user}
              </span>
            </div>
            <span class="actions">
              <button type="button" class="btn small" onClick={() => void save(customer)}>
                {t('erase.export')}
              </button>
              <button type="button" class="btn small danger" onClick={() => void erase(customer)}>
                {t('erase.submit')}
              </button>
            </span>
          </li>
        ))}
      </ul>
    </>
  )
}
