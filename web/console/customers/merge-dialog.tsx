import { useState } from 'preact/hooks'
import type { ConversationView } from '../../api/types.ts'
import { person, search } from '../../ui/console-icons.ts'
import { Picker } from '../../ui/picker.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { attributeTitle } from '../attribute-title.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { CONTACT_FIELDS } from '../visitor/contact.ts'
import { FormDialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { useAction } from '../visitor/use-action.ts'
import { type Customer, customerName } from './customer.ts'
import { useCustomers } from './use-customers.ts'
import { type CustomerKey, useCustomerWords } from './words.ts'

const CANDIDATES_MAX = 10

/** `stored` has the visitor attributes, without the values that the visitor has only entered in a form. */
type Candidate = Customer & { stored: ConversationView['attributes']['visitor'] }
type Pair = readonly [removed: Candidate, kept: Candidate]

/** Why a node would refuse to merge this customer into another one. */
function mergeBlocker({ identified, user, state }: Customer) {
  if (identified || user !== null) return 'merge.has_user'
  return state === 'closed' ? null : 'merge.is_open'
}

/** Finds a second customer, previews the merge with the customer of `session`, and asks for a confirmation. */
export function MergeDialog({ session, onClose }: { session: string; onClose: () => void }) {
  const { api } = useScreen().desk
  const [pair, setPair] = useState<Pair | null>(null)
  const load = async (id: string): Promise<Candidate> => {
    const customer = await api.get<Customer>(`customers/${id}`)
    const { attributes } = await api.get<ConversationView>(`conversations/${customer.session}`)
    return { ...customer, stored: attributes.visitor }
  }
  const pick = async (picked: Customer) => {
    const [current, other] = await Promise.all([load(session), load(picked.session)])
    setPair(mergeBlocker(other) && !mergeBlocker(current) ? [current, other] : [other, current])
  }
  return pair ? (
    <MergePreview pair={pair} onSwap={() => setPair([pair[1], pair[0]])} onClose={onClose} />
  ) : (
    <CandidatePicker label="merge.search" session={session} onPick={pick} onClose={onClose} />
  )
}

interface PickerProps {
  label: CustomerKey
  /** The customer who is left out. */
  session: string
  onPick(customer: Customer): Promise<unknown>
  onClose(): void
}

/** Searches for another customer. */
export function CandidatePicker({ label, session, onPick, onClose }: PickerProps) {
  const t = useCustomerWords()
  const [query, setQuery] = useState('')
  const { customers, status, isPartial, query: searched } = useCustomers(query, null, CANDIDATES_MAX)
  const { run, problem } = useAction()
  const options = customers
    .filter(customer => customer.session !== session)
    .map(customer => ({
      key: customer.session,
      text: customerName(customer, t),
      icon: person,
      hint: sanitizeName(customer.email ?? customer.phone ?? ''),
      isStale: searched !== query,
      pick: () => void run(() => onPick(customer)),
    }))
  const empty = ({ loading: 'customers.searching', done: 'empty.no_results', failed: 'empty.load_failed' } as const)[
    status
  ]
  return (
    <Picker
      label={t(label)}
      icon={search}
      groups={[{ options }]}
      query={query}
      onQuery={setQuery}
      onPick={option => option.pick()}
      onClose={onClose}
    >
      {options.length === 0 && !isPartial && <p class="empty">{t(empty)}</p>}
      <div role="status">{isPartial && <p class="banner warn">{t('customers.partial')}</p>}</div>
      <ProblemAlert problem={problem} />
    </Picker>
  )
}

function MergePreview({ pair, onSwap, onClose }: { pair: Pair; onSwap(): void; onClose(): void }) {
  const t = useCustomerWords()
  const { desk } = useScreen()
  const { attributes } = useDesk()
  const [removed, kept] = pair
  const blocker = mergeBlocker(removed)
  const merge = async () => {
    // A node copies stored details, but not always those that the visitor has only entered in a form. They are stored
    // before the merge, so that erasing the removed customer also removes their copies. The node copies a typed email
    // address itself, because storing one would confirm it.
    const missing = CONTACT_FIELDS.filter(
      field => field !== 'email' && removed[field] && !removed.stored[field] && !kept[field],
    )
    const details = Object.fromEntries(missing.map(field => [field, removed[field]]))
    if (missing.length > 0) await desk.api.write('PUT', `customers/${removed.session}`, details)
    // After a lost response, a second attempt would otherwise set them on the remaining customer.
    Object.assign(removed.stored, details)
    await desk.api.write('POST', `customers/${removed.session}/merge`, { into: kept.session })
    await Promise.all(pair.map(({ session }) => desk.conversation(session).refresh()))
  }
  const row = (title: string, read: (customer: Customer) => string | null | undefined, stored?: string) =>
    [title, read(removed) ?? '', read(kept) ?? '', stored ?? read(kept) ?? read(removed) ?? ''].map(sanitizeName)
  // A stored detail takes precedence over a typed one, but a merge never replaces an email address.
  const storedResult = (field: string) =>
    field === 'email' ? undefined : (kept.stored[field] ?? removed.stored[field])
  // Unread replies stay readable for a verified customer, and are emailed to one who is not an anonymous visitor.
  const getsReplies = kept.identified || (kept.email && (kept.conversations === 0 || kept.channel === 'email'))
  const isCutOff = !blocker && removed.conversations > 0 && !removed.email && !getsReplies
  const rows = [
    ...CONTACT_FIELDS.map(field => row(t(`contact.${field}`), customer => customer[field], storedResult(field))),
    row(t('contact.user_id'), ({ user }) => user),
    ...Object.keys({ ...kept.attributes, ...removed.attributes }).map(name =>
      row(attributeTitle(name, attributes, t), customer => customer.attributes[name]),
    ),
    row(t('block.blocked'), ({ blocked_until_ms }) => ((blocked_until_ms ?? 0) > Date.now() ? t('visitor.yes') : null)),
    [
      t('customers.conversation_count'),
      removed.conversations,
      kept.conversations,
      removed.conversations + kept.conversations,
    ],
  ].filter(([, , , result]) => result !== '')
  return (
    <FormDialog
      title={t('merge.title')}
      action={blocker ? null : t('merge.title')}
      isDanger
      isWide
      onSubmit={merge}
      onClose={onClose}
    >
      <table class="preview-table merge-table">
        <thead>
          <tr>
            {(['merge.field', 'merge.removed', 'merge.kept', 'merge.result'] as const).map(key => (
              <th key={key}>{t(key)}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([title, before, other, result]) => (
            <tr key={title}>
              <th scope="row">{title}</th>
              <td dir="auto">{before}</td>
              <td dir="auto">{other}</td>
              <td dir="auto">{result}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p>
        <button type="button" class="btn small" onClick={onSwap}>
          {t('merge.swap')}
        </button>
      </p>
      {isCutOff && <p>{t('merge.signed_out', { name: customerName(removed, t) })}</p>}
      <p class={blocker ? 'alert' : ''} role="status">
        {blocker ? t(blocker, { name: customerName(removed, t) }) : t('merge.warning')}
      </p>
    </FormDialog>
  )
}
