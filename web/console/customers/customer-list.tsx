import { useEffect, useRef, useState } from 'preact/hooks'
import { Avatar } from '../../ui/avatar.tsx'
import { person } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { memo } from '../../ui/memo.ts'
import { sanitizeName } from '../../ui/text.ts'
import { TemplateDialog, useWhatsappNumbers } from '../channel/whatsapp.ts'
import { formatTimestamp } from '../format-time.ts'
import { useDesk } from '../use-screen.ts'
import { BlockedTag } from '../visitor/block.tsx'
import { useIsSupervisor } from '../visitor/profile.tsx'
import { AddDialog } from './add-dialog.tsx'
import { type Customer, customerName } from './customer.ts'
import { EmailDialog, useMailboxes } from './email-dialog.tsx'
import { ExportDialog } from './export-dialog.tsx'
import { ImportDialog } from './import-dialog.tsx'
import { type Results, useCustomers } from './use-customers.ts'
import { useCustomerWords } from './words.ts'

const PAGE_SIZE = 50

interface Props {
  isHidden: boolean
  /** Whether the customer who was shown last has been erased. */
  hasErased: boolean
  onSelect(session: string): void
}

export function CustomerList({ isHidden, hasErased, onSelect }: Props) {
  const t = useCustomerWords()
  const canAdd = useDesk().me.role !== 'viewer'
  const isSupervisor = useIsSupervisor()
  const [query, setQuery] = useState('')
  /** The cursors of the pages after the first, up to the one that is shown. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const [revision, setRevision] = useState(0)
  const [dialog, setDialog] = useState<'add' | 'import' | 'export' | 'email' | 'whatsapp' | null>(null)
  const mailboxes = useMailboxes()
  const numbers = useWhatsappNumbers()
  const results = useCustomers(query, cursors[cursors.length - 1] ?? null, PAGE_SIZE, revision)
  const scroller = useRef<HTMLDivElement>(null)
  const reload = () => setRevision(before => before + 1)
  const goTo = (next: readonly string[]) => {
    setCursors(next)
    scroller.current?.scrollTo(0, 0)
  }
  useEffect(() => {
    setDialog(null)
    // The customer may have been changed or merged by the time the list is shown again.
    return isHidden ? reload : undefined
  }, [isHidden])
  const dialogButton = (name: NonNullable<typeof dialog>, text: string) => (
    <button type="button" class={name === 'add' ? 'btn primary' : 'btn'} onClick={() => setDialog(name)}>
      {text}
    </button>
  )
  const close = () => setDialog(null)
  return (
    <div class="customers" hidden={isHidden}>
      <header class="bar">
        <h1>{t('inbox.customers')}</h1>
      </header>
      <div class="customer-tools">
        <input
          class="input"
          type="search"
          aria-label={t('customers.search')}
          placeholder={t('customers.search')}
          dir="auto"
          value={query}
          onInput={event => {
            setQuery(event.currentTarget.value)
            goTo([])
          }}
        />
        {isSupervisor && dialogButton('import', t('import.button'))}
        {isSupervisor && dialogButton('export', t('export.submit'))}
        {mailboxes.length > 0 && dialogButton('email', t('email.new'))}
        {numbers.length > 0 && dialogButton('whatsapp', t('customers.new_whatsapp'))}
        {canAdd && dialogButton('add', t('customers.add'))}
      </div>
      <div role="status">
        {hasErased && <p class="banner">{t('erasure.done')}</p>}
        {results.isPartial && <p class="banner warn">{t('customers.partial')}</p>}
      </div>
      <div ref={scroller} class="customer-rows" aria-busy={results.status === 'loading'}>
        {results.customers.length > 0 ? (
          <CustomerTable customers={results.customers} />
        ) : (
          <Empty
            status={results.isPartial && results.status === 'done' ? 'failed' : results.status}
            isFiltered={query.trim() !== '' || cursors.length > 0}
            onRetry={reload}
          />
        )}
      </div>
      <Pager results={results} cursors={cursors} onChange={goTo} />
      {dialog === 'add' && <AddDialog onAdded={onSelect} onClose={close} />}
      {dialog === 'email' && <EmailDialog mailboxes={mailboxes} onClose={close} />}
      {dialog === 'whatsapp' && <TemplateDialog numbers={numbers} onClose={close} />}
      {dialog === 'export' && <ExportDialog query={query.trim()} onClose={close} />}
      {dialog === 'import' && (
        <ImportDialog
          onClose={() => {
            close()
            goTo([])
            reload()
          }}
        />
      )}
    </div>
  )
}

const CustomerTable = memo(({ customers }: { customers: readonly Customer[] }) => {
  const t = useCustomerWords()
  const now = Date.now()
  return (
    <table class="customer-table">
      <thead>
        <tr>
          {(
            [
              'contact.name',
              'contact.email',
              'contact.phone',
              'customers.conversation_count',
              'filter.last_activity',
            ] as const
          ).map(key => (
            <th key={key}>{t(key)}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {customers.map(customer => (
          <tr key={customer.session}>
            <td>
              <a href={`#customers/${customer.session}`}>
                <CustomerAvatar customer={customer} />
                <span class="truncate" dir="auto">
                  {customerName(customer, t)}
                </span>
                {customer.identified && <span class="tag ok">{t('visitor.verified')}</span>}
                <BlockedTag until={customer.blocked_until_ms} />
              </a>
            </td>
            <td>{sanitizeName(customer.email ?? '')}</td>
            <td class="numeric">{sanitizeName(customer.phone ?? '')}</td>
            <td class="numeric">{customer.conversations}</td>
            <td class="numeric">{formatTimestamp(customer.at_ms, now, t)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  )
})

const CustomerAvatar = ({ customer: { name, email, session, visitor } }: { customer: Customer }) => (
  <Avatar name={name ?? email ?? session.slice(0, 2)} id={email ?? visitor} size={24} />
)

function Empty({ status, isFiltered, onRetry }: { status: Results['status']; isFiltered: boolean; onRetry(): void }) {
  const t = useCustomerWords()
  if (status === 'loading') return null
  const isFailed = status === 'failed'
  return (
    <div class="empty">
      <Icon path={person} />
      <h2>{t(isFailed ? 'empty.load_failed' : isFiltered ? 'empty.no_results' : 'customers.empty')}</h2>
      {!isFailed && !isFiltered && <p>{t('customers.empty_description')}</p>}
      {isFailed && (
        <button type="button" class="btn" onClick={onRetry}>
          {t('retry')}
        </button>
      )}
    </div>
  )
}

function Pager(props: { results: Results; cursors: readonly string[]; onChange(cursors: readonly string[]): void }) {
  const { results, cursors, onChange } = props
  const t = useCustomerWords()
  const isLoading = results.status === 'loading'
  const skipped = cursors.length * PAGE_SIZE
  const { length } = results.customers
  const previous = cursors.length > 0 ? cursors.slice(0, -1) : null
  const next = results.next === null ? null : [...cursors, results.next]
  const button = (text: string, target: readonly string[] | null) => (
    <button
      type="button"
      class="btn small"
      aria-disabled={!target}
      onClick={() => target && !isLoading && onChange(target)}
    >
      {text}
    </button>
  )
  return (
    <div class="customer-pager">
      <p class="spacer muted numeric" role="status">
        {isLoading && <span class="delayed">{t('customers.searching')}</span>}
        {!isLoading && length > 0 && t('customers.range', { from: skipped + 1, to: skipped + length })}
      </p>
      {button(t('customers.previous'), previous)}
      {button(t('customers.next'), next)}
    </div>
  )
}
