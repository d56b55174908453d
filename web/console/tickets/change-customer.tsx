import { useState } from 'preact/hooks'
import { Avatar } from '../../ui/avatar.tsx'
import { shortName } from '../../ui/names.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useCustomers } from '../customers/use-customers.ts'
import type { Conversation } from '../desk/conversation.ts'
import { loadEmails } from '../email-cards/emails.ts'
import { useLoaded } from '../use-loaded.ts'
import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { InputError } from '../visitor/use-action.ts'
import { useVisitorWords } from '../visitor/words.ts'
import { Choices } from './choices.tsx'
import { type Contact, forwardedSenders, parseContact } from './contacts.ts'
import { setCustomer } from './set-customer.ts'

const CUSTOMERS_MAX = 8

type Candidate = Contact & { source: 'forwarded' | 'participant' | 'customer' | 'typed' }

/** Gives the open email thread to another customer, for example after a colleague has forwarded their request. */
export function ChangeCustomer() {
  const t = useVisitorWords()
  const screen = useScreen()
  const { desk } = screen
  const [conversation] = useState(() => desk.conversation(screen.state.activeSession ?? ''))
  const [query, setQuery] = useState('')
  const [picked, pick] = useState<string>()
  const { candidates, status } = useCandidates(conversation, query.trim())
  const [previous] = useState(conversation.state.view?.link?.address ?? '')
  const [keepsPrevious, setKeepsPrevious] = useState(false)
  const forwarded = candidates.find(({ source }) => source === 'forwarded')
  const suggested = query.trim() ? parseContact(query) : forwarded
  const chosen = candidates.find(({ address }) => address === (picked ?? suggested?.address))
  const change = async () => {
    if (!chosen) throw new InputError('change_customer.required')
    await setCustomer(desk, conversation, chosen, keepsPrevious ? previous : undefined)
    // The dialog first gives the focus back to its button.
    if (keepsPrevious) setTimeout(() => screen.write('reply'))
  }
  return (
    <FormDialog
      title={t('ticket.change_customer')}
      action={
        chosen?.name
          ? t('change_customer.submit', { name: shortName(sanitizeName(chosen.name)) })
          : t('ticket.change_customer')
      }
      onSubmit={change}
      onClose={() => screen.open(null)}
    >
      <Choices
        label={t('change_customer.search')}
        query={query}
        onQuery={text => {
          setQuery(text)
          pick(undefined)
        }}
        choices={candidates.map(({ address, name, source }) => ({
          key: address,
          icon: <Avatar name={name ?? address} id={address} size={24} />,
          title: sanitizeName(name ?? address),
          detail: [name && address, t(`change_customer.${source}`)].filter(Boolean).join(' · '),
        }))}
        chosen={chosen?.address}
        onChoose={pick}
        status={status === 'failed' ? t('empty.load_failed') : candidates.length === 0 && t('change_customer.required')}
      />
      <p>
        {t('change_customer.current', { address: previous })}{' '}
        {chosen && t('change_customer.effect', { address: chosen.address })}
      </p>
      <label class="keep-in-cc">
        <input type="checkbox" checked={keepsPrevious} onChange={() => setKeepsPrevious(!keepsPrevious)} />
        <span>{t('change_customer.keep', { address: previous })}</span>
      </label>
    </FormDialog>
  )
}

/** The people in the thread who match the query, then the customers, without the current one. */
function useCandidates({ session, state }: Conversation, query: string) {
  const { api } = useScreen().desk
  const page = useLoaded(session, () => loadEmails(api, session, state.items[0]?.seq ?? 1))
  const typed = parseContact(query)
  const search = typed?.address ?? query
  const found = useCustomers(search, null, CUSTOMERS_MAX)
  const forwarded = state.items.flatMap(item =>
    item.kind === 'message' && item.from === 'visitor' ? forwardedSenders(`${item.text}\n${item.trimmed ?? ''}`) : [],
  )
  const named = page?.emails.flatMap(({ from, to, cc }) => [from, ...to, ...cc]) ?? []
  const participants = (page?.thread?.participants ?? []).map(address => ({
    address,
    name: named.find(each => each?.address === address && each.name)?.name ?? null,
  }))
  const customers = (search && found.query === search ? found.customers : []).flatMap(({ email, name }) =>
    email ? [{ address: email.toLowerCase(), name }] : [],
  )
  const matches = ({ address, name }: Contact) =>
    `${name ?? ''} ${address}`.toLowerCase().includes(search.toLowerCase())
  const from = (source: Candidate['source'], contacts: Contact[]) => contacts.map(contact => ({ ...contact, source }))
  const all = [
    ...from('forwarded', forwarded.filter(matches)),
    ...from('participant', participants.filter(matches)),
    ...from('customer', customers),
    ...from('typed', typed ? [typed] : []),
  ]
  const candidates = all.filter(
    ({ address }, at) =>
      address !== state.view?.link?.address && all.findIndex(each => each.address === address) === at,
  )
  return { candidates, status: found.status }
}
