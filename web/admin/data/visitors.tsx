import { useState } from 'preact/hooks'
import { type ExportAddition, fetchCustomerExport } from '../../api/customer-export.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import { useErasureProgress } from '../../ui/erasure-progress.ts'
import { fetchErasureText } from '../../ui/erasure-text.ts'
import { visitorName } from '../../ui/names.ts'
import { withWords } from '../../ui/page-words.ts'
import { saveFile } from '../../ui/save-file.ts'
import { timeFormats } from '../../ui/times.ts'
import { erasureEn } from '../../ui/words/erasure-en.ts'
import { erasureZhCN } from '../../ui/words/erasure-zh-CN.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { Switch, TextField } from '../components/form.tsx'
import { EmptyState, SectionTitle } from '../components/section.tsx'
import { Warning } from '../components/warning.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { findCustomers, type SearchResult } from './find-customers.ts'

type Customer = SiteResponse<'Customer'>

const useErasureWords = withWords(erasureEn, erasureZhCN)

/** Exports or erases a customer's data on all channels. */
export function Visitors() {
  const t = useWords()
  const erasureWords = useErasureWords()
  const site = useSite()
  const [query, setQuery] = useState('')
  const [found, setFound] = useState<SearchResult | null>(null)
  const { act, problem } = useAction()
  const [hasErased, setHasErased] = useState(false)
  const [additions, setAdditions] = useState<readonly ExportAddition[]>([])
  const { progress, follow } = useErasureProgress(site.api)
  const search = async () => {
    setHasErased(false)
    setFound(await findCustomers(site.api, query))
  }
  const nameOf = ({ session, name, email, phone, user }: Customer) =>
    visitorName({ session, name: name ?? email ?? phone ?? user }, session, t)
  const erase = async (customer: Customer) => {
    setHasErased(false)
    const name = nameOf(customer)
    const question = {
      title: t('erase.confirm', { name }),
      text: await fetchErasureText(site.api, customer.session, erasureWords),
      confirmLabel: t('erase.submit'),
      cancelLabel: t('cancel'),
    }
    if (!(await site.confirm(question))) return
    if (!(await follow(await site.write('DELETE', `customers/${customer.session}`)))) return
    setHasErased(true)
    if (found) setFound({ ...found, customers: found.customers.filter(each => each !== customer) })
  }
  const save = ({ session }: Customer) =>
    act(async () => saveFile(`customer-${session}.zip`, await fetchCustomerExport(site.api, session, additions)))
  const additionSwitch = (name: ExportAddition) => (
    <Switch
      label={t(`erase.with_${name}`)}
      hint={t(`erase.with_${name}_hint`)}
      isOn={additions.includes(name)}
      onSwitch={isOn => setAdditions(isOn ? [...additions, name] : additions.filter(each => each !== name))}
    />
  )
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
      <div role="status">
        {progress && <p>{erasureWords('erasure.progress', { n: progress.left })}</p>}
        {hasErased && <p>{erasureWords('erasure.done')}</p>}
      </div>
      <ErrorMessage problem={problem} />
      {found?.partial && <Warning>{t('reports.partial')}</Warning>}
      {found?.customers.length === 0 && <EmptyState title={t('empty.no_results')} />}
      {found && found.customers.length > 0 && (
        <>
          {additionSwitch('notes')}
          {additionSwitch('third_parties')}
        </>
      )}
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
              <button type="button" class="btn small danger" onClick={() => void act(() => erase(customer))}>
                {t('erase.submit')}
              </button>
            </span>
          </li>
        ))}
      </ul>
    </>
  )
}
