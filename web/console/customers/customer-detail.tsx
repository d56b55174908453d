import { useEffect, useState } from 'preact/hooks'
import { Icon } from '../../ui/icon.tsx'
import { back } from '../../ui/icons.ts'
import { visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { nameOf } from '../desk/inbox-row.ts'
import { useScreen } from '../use-screen.ts'
import { Details } from '../visitor/details.tsx'
import { Profile, type ProfileView, useIsSupervisor } from '../visitor/profile.tsx'
import { usePresence } from '../visitor/use-presence.ts'
import { ConversationHistory } from './conversation-history.tsx'
import { MergeDialog } from './merge-dialog.tsx'
import { useCustomerWords } from './words.ts'

interface Props {
  session: string
  onSelect(session: string | null): void
  onOpenConversation(session: string): void
}

/** One customer's details and conversations. */
export function CustomerDetail({ session, onSelect, onOpenConversation }: Props) {
  const t = useCustomerWords()
  const isSupervisor = useIsSupervisor()
  const conversation = useScreen().desk.conversation(session)
  const state = useStore(conversation)
  const online = usePresence(session) ?? null
  const [isMerging, setMerging] = useState(false)
  const view: ProfileView | null = state.isNotFound ? null : state.view
  useEffect(() => {
    // The cached conversation may be stale.
    if (state.view) void conversation.refresh()
  }, [conversation])
  useEffect(() => {
    // Replaces the history entry, so that Back does not return to a customer who no longer exists.
    if (view?.merged_into) location.replace(`#customers/${view.merged_into}`)
  }, [view?.merged_into])
  return (
    <div class="customers">
      <header class="bar">
        <button type="button" class="icon-button" aria-label={t('customers.back')} onClick={() => onSelect(null)}>
          <Icon path={back} flips />
        </button>
        <h1 class="truncate" dir="auto">
          {view ? visitorName({ session, name: nameOf(view) }, session, t) : t('inbox.customers')}
        </h1>
        <span class="spacer" />
        {view && (
          <button type="button" class="btn" onClick={() => onOpenConversation(session)}>
            {t('customers.open')}
          </button>
        )}
      </header>
      {state.isNotFound && <p class="empty">{t('customers.not_found')}</p>}
      {view && (
        <div class="customer">
          <div class="visitor-panel">
            <Profile
              view={view}
              isOnline={online !== null}
              actions={
                isSupervisor && (
                  <button type="button" class="btn small" onClick={() => setMerging(true)}>
                    {t('merge.submit')}
                  </button>
                )
              }
            />
            <Details view={view} online={online} conversation={conversation} />
          </div>
          <section class="customer-history" aria-label={t('inbox.list')}>
            <h2>{t('inbox.list')}</h2>
            <ConversationHistory
              session={session}
              empty={view.merged?.length ? null : t('customers.no_conversations')}
            />
            {view.merged?.map(merged => (
              <ConversationHistory key={merged} session={merged} title={t('customers.merged')} />
            ))}
          </section>
        </div>
      )}
      {isMerging && <MergeDialog session={session} onClose={() => setMerging(false)} />}
    </div>
  )
}
