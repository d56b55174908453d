import { useState } from 'preact/hooks'
import { person, search } from '../../ui/console-icons.ts'
import { Picker } from '../../ui/picker.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { attributeTitle } from '../attribute-title.ts'
import { useLoaded } from '../use-loaded.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { CONTACT_FIELDS } from '../visitor/contact.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { type Customer, type CustomerProfile, customerName, keepsDetails, mergeCustomers } from './customer.ts'
import './customers.css'
import { useCustomers } from './use-customers.ts'
import { useCustomerWords } from './words.ts'

const CANDIDATES_MAX = 10

interface MergeProps {
  customer: Customer
  /** The customer to merge with. Without one, the agent searches for them. */
  other?: Customer | undefined
  /** Why the dialog has opened, if the agent did not ask for a merge. */
  reason?: string
  onMerged(): void
  onClose(): void
}

/** Shows two customers side by side, and links them after a confirmation. */
export function MergeDialog({ other: suggested, ...props }: MergeProps) {
  const [other, pick] = useState(suggested)
  return other ? (
    <MergePreview {...props} other={other} />
  ) : (
    <CandidatePicker session={props.customer.session} onPick={pick} onClose={props.onClose} />
  )
}

interface PickerProps {
  /** The customer who is left out. */
  session: string
  onPick(customer: Customer): void
  onClose(): void
}

/** Searches for another customer. */
function CandidatePicker({ session, onPick, onClose }: PickerProps) {
  const t = useCustomerWords()
  const [query, setQuery] = useState('')
  const { customers, status, isPartial, query: searched } = useCustomers(query, null, CANDIDATES_MAX)
  const options = customers
    .filter(customer => customer.session !== session)
    .map(customer => ({
      key: customer.session,
      text: customerName(customer, t),
      icon: person,
      hint: sanitizeName(customer.email ?? customer.phone ?? ''),
      isStale: searched !== query,
      pick: () => onPick(customer),
    }))
  const empty = ({ loading: 'customers.searching', done: 'empty.no_results', failed: 'empty.load_failed' } as const)[
    status
  ]
  return (
    <Picker
      label={t('merge.search')}
      icon={search}
      groups={[{ options }]}
      query={query}
      onQuery={setQuery}
      onPick={option => option.pick()}
      onClose={onClose}
    >
      {options.length === 0 && !isPartial && <p class="empty">{t(empty)}</p>}
      <div role="status">{isPartial && <p class="banner warn">{t('customers.partial')}</p>}</div>
    </Picker>
  )
}

function MergePreview({ customer, other, reason, onMerged, onClose }: MergeProps & { other: Customer }) {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const { attributes } = useDesk()
  const merge = () => mergeCustomers(api, other.session, customer.session).then(onMerged)
  const profile = ({ session }: Customer) => api.get<CustomerProfile>(`customers/${session}/profile`)
  const isKept = useLoaded(`${customer.session} ${other.session}`, async () =>
    keepsDetails(...(await Promise.all([profile(customer), profile(other)]))),
  )
  const row = (title: string, read: (each: Customer) => string | null | undefined) =>
    [title, read(customer) ?? '', read(other) ?? ''].map(sanitizeName)
  const rows = [
    ...CONTACT_FIELDS.map(field => row(t(`contact.${field}`), each => each[field])),
    row(t('contact.user_id'), ({ user }) => user),
    ...Object.keys({ ...customer.attributes, ...other.attributes }).map(name =>
      row(attributeTitle(name, attributes, t), each => each.attributes[name]),
    ),
    row(t('block.blocked'), ({ blocked_until_ms }) => ((blocked_until_ms ?? 0) > Date.now() ? t('visitor.yes') : null)),
    row(t('customers.conversation_count'), ({ conversations }) => String(conversations)),
  ].filter(([, first, second]) => first || second)
  return (
    <FormDialog title={t('merge.title')} action={t('merge.title')} isWide onSubmit={merge} onClose={onClose}>
      {reason && <p>{reason}</p>}
      <table class="preview-table merge-table">
        <thead>
          <tr>
            {(['merge.field', 'merge.this', 'merge.other'] as const).map(key => (
              <th key={key}>{t(key)}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([title, first, second]) => (
            <tr key={title}>
              <th scope="row">{title}</th>
              <td dir="auto">{first}</td>
              <td dir="auto">{second}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p role="status">{typeof isKept === 'boolean' && t(isKept ? 'merge.keeps_this' : 'merge.keeps_other')}</p>
      <p>{t('merge.warning')}</p>
    </FormDialog>
  )
}
