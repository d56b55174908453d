import { useEffect, useRef, useState } from 'preact/hooks'
import { Icon } from '../../ui/icon.tsx'
import { back } from '../../ui/icons.ts'
import { visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { nameOf } from '../desk/inbox-row.ts'
import { isAdmin } from '../permissions.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { Details } from '../visitor/details.tsx'
import { Profile, type ProfileView } from '../visitor/profile.tsx'
import { useCustomer } from '../visitor/use-customer.ts'
import { usePresence } from '../visitor/use-presence.ts'
import { Addresses } from './addresses.tsx'
import { ConversationHistory } from './conversation-history.tsx'
import { type Customer, type CustomerProfile, customerName } from './customer.ts'
import { CustomerTimeline } from './customer-timeline.tsx'
import { EmailDialog, useMailboxes } from './email-dialog.tsx'
import { Identities } from './identities.tsx'
import { MergeDialog } from './merge-dialog.tsx'
import { PersonalData } from './personal-data.tsx'
import { usePerson } from './use-person.ts'
import { useCustomerWords } from './words.ts'

interface Props {
  session: string
  onSelect(session: string | null): void
  onErased(): void
  onOpenConversation(session: string): void
}

/** One customer's details, identities and conversations. The URL changes to the customer's first session. */
export function CustomerDetail({ session, onSelect, onErased, onOpenConversation }: Props) {
  const t = useCustomerWords()
  const conversation = useScreen().desk.conversation(session)
  const state = useStore(conversation)
  const view: ProfileView | null = state.isNotFound ? null : state.view
  const [changes, setChanges] = useState(0)
  const reload = () => setChanges(count => count + 1)
  const revision = JSON.stringify([changes, view?.state, view?.merged, view?.attributes.visitor])
  const { profile, timeline, hasFailed, loadMore } = usePerson(session, revision)
  const root = view?.merged_into ?? profile?.customer.session ?? session
  useEffect(() => {
    // The cached conversation may be stale.
    if (state.view) void conversation.refresh()
  }, [conversation])
  const shown = useRef<string | null>(null)
  if (profile?.customer.session === session) shown.current = session
  useEffect(() => {
    if (root === session) return
    // Replaces the history entry, so that Back does not return to a page that redirects.
    location.replace(`#customers/${root}`)
    if (shown.current === session) history.replaceState({ mergedCustomer: session }, '')
  }, [root])
  const ownName = view ? visitorName({ session, name: nameOf(view) }, session, t) : t('inbox.customers')
  const name = profile ? customerName(profile.customer, t) : ownName
  const latest = timeline?.sessions[0]?.session ?? profile?.reach.find(way => way.session)?.session
  const inboxSession = latest ?? (hasFailed ? session : null)
  return (
    <div class="customers">
      <header class="bar">
        <button type="button" class="icon-button" aria-label={t('customers.back')} onClick={() => onSelect(null)}>
          <Icon path={back} flips />
        </button>
        <h1 class="truncate" dir="auto">
          {name}
        </h1>
        <span class="spacer" />
        {profile && <EmailButton profile={profile} />}
        {view && inboxSession && (
          <button type="button" class="btn" onClick={() => onOpenConversation(inboxSession)}>
            {t('customers.open')}
          </button>
        )}
      </header>
      {state.isNotFound && <p class="empty">{t('customers.not_found')}</p>}
      <div role="status">
        {view && (
          <Notice profile={profile} hasFailed={hasFailed} isPartial={timeline?.isPartial ?? false} onRetry={reload} />
        )}
      </div>
      {view && (
        <div class="customer">
          <Panel view={view} profile={profile} name={name} onChanged={reload} onErased={onErased} />
          <div class="customer-main">
            {profile && <Addresses profile={profile} onChanged={reload} />}
            <section class="customer-history" aria-label={t('inbox.list')}>
              <h2>{t('inbox.list')}</h2>
              {timeline && <CustomerTimeline timeline={timeline} merged={view.merged ?? []} onMore={loadMore} />}
              {!timeline && hasFailed && <ConversationHistory session={session} />}
            </section>
          </div>
        </div>
      )}
    </div>
  )
}

function Notice(props: {
  profile: CustomerProfile | undefined
  hasFailed: boolean
  isPartial: boolean
  onRetry(): void
}) {
  const { profile, hasFailed, isPartial, onRetry } = props
  const t = useCustomerWords()
  if (hasFailed || isPartial) {
    return (
      <p class="banner warn">
        {t(hasFailed ? 'identity.load_failed' : 'identity.partial')}
        <button type="button" class="btn small" onClick={onRetry}>
          {t('identity.retry')}
        </button>
      </p>
    )
  }
  if (profile?.erasing) return <p class="banner warn">{t('data.erasing')}</p>
  if (profile?.reach.length !== 0) return null
  return <p class="banner warn">{t(profile.customer.email ? 'reach.no_mailbox' : 'reach.no_address')}</p>
}

function EmailButton({ profile }: { profile: CustomerProfile }) {
  const t = useCustomerWords()
  const mailboxes = useMailboxes()
  const [isOpen, setOpen] = useState(false)
  const to = profile.reach.find(way => way.mailbox)?.address
  if (!to || mailboxes.length === 0) return null
  return (
    <>
      <button type="button" class="btn" onClick={() => setOpen(true)}>
        {t('email.button')}
      </button>
      {isOpen && <EmailDialog mailboxes={mailboxes} to={to} onClose={() => setOpen(false)} />}
    </>
  )
}

interface PanelProps {
  view: ProfileView
  profile: CustomerProfile | undefined
  name: string
  onChanged(): void
  onErased(): void
}

function Panel({ view, profile, name, onChanged, onErased }: PanelProps) {
  const t = useCustomerWords()
  const { desk } = useScreen()
  const { me, attributes } = useDesk()
  const { session } = view
  const conversation = desk.conversation(session)
  const online = usePresence(session) ?? null
  const [customer, setCustomer] = useCustomer(view, profile?.identities.length)
  const [merging, setMerging] = useState<{ other?: Customer } | null>(null)
  // The other identities fill the gaps. Further addresses have their own section.
  const isListed = (key: string) =>
    /^email_\d+$/.test(key) &&
    profile?.addresses.some(({ attribute }) => attribute === key) &&
    !attributes.some(defined => defined.name === key)
  const values = Object.entries({ ...profile?.customer.attributes, ...view.attributes.visitor })
  const visitor = Object.fromEntries(values.filter(([key]) => !isListed(key)))
  const onUnlinked = () => {
    // If a merge has moved this page to another customer, it returns to the one whose page it was.
    const earlier: string | undefined = history.state?.mergedCustomer
    if (earlier) location.replace(`#customers/${earlier}`)
    else onChanged()
  }
  const mergeButton = (
    <button type="button" class="btn small" onClick={() => setMerging({})}>
      {t('merge.submit')}
    </button>
  )
  return (
    <div class="visitor-panel">
      <Profile
        view={view}
        isOnline={online !== null}
        customer={customer}
        onChanged={setCustomer}
        actions={profile && me.role !== 'viewer' && mergeButton}
      />
      {profile && <Identities profile={profile} onUnlinked={onUnlinked} onMerge={other => setMerging({ other })} />}
      <Details
        view={{ ...view, attributes: { ...view.attributes, visitor } }}
        online={online}
        conversation={conversation}
      />
      {isAdmin(me.role) && <PersonalData session={session} name={name} onErased={onErased} />}
      {profile && merging && (
        <MergeDialog
          customer={profile.customer}
          other={merging.other}
          onMerged={onChanged}
          onClose={() => setMerging(null)}
        />
      )}
    </div>
  )
}
