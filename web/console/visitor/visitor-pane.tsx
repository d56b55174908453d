import type { OnlineView } from '../../api/types.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { useStore } from '../../ui/store.ts'
import { safeHref, sanitizeName } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { pastConversations } from '../conversation/thread.ts'
import { formatTimestamp } from '../format-time.ts'
import { useNow, useScreen } from '../use-screen.ts'
import { CustomerNotice, OtherConversations } from './customer-sections.tsx'
import { Details } from './details.tsx'
import { LabelTags } from './label-tags.tsx'
import { Profile } from './profile.tsx'
import { TicketRows } from './ticket-rows.tsx'
import { usePresence } from './use-presence.ts'
import './visitor.css'
import { useVisitorWords } from './words.ts'

/** The visitor's details, current visit and previous conversations. */
export function VisitorPane({ session }: { session: string }) {
  const t = useVisitorWords()
  const screen = useScreen()
  const { showsVisitorPane } = useStore(screen)
  const conversation = screen.desk.conversation(session)
  const state = useStore(conversation)
  const { view, customer: known } = state
  // The ticket decides whether the customer can be changed, and the conversation merged.
  useStore(screen.desk.tickets)
  const online = usePresence(session)
  if (!view || !showsVisitorPane) return null
  const isEmail = view.channel === 'email'
  // A resolved ticket is not its own previous conversation.
  const past = pastConversations(state.items).slice(isEmail && view.state === 'closed' ? 1 : 0)
  const linked = known?.scope === 'customer' ? known.customer : undefined
  const address = isEmail ? view.link?.address : undefined
  const hasOtherAddress = address && linked?.email && linked.email.toLowerCase() !== address.toLowerCase()
  const merges = screen.desk.tickets.get(session)?.merge_sources?.length ?? 0
  const details = { view, online: online ?? null, conversation, linked }
  return (
    <aside class="visitor-panel" aria-label={t('visitor.title')}>
      <Profile
        view={view}
        isOnline={Boolean(online)}
        customer={known?.customer ?? null}
        sender={known?.sender}
        onChanged={() => {
          void conversation.pane.reload('customer')
          screen.desk.reload(known?.others.map(other => other.session) ?? [])
        }}
        corner={
          <button
            type="button"
            class="icon-button small close-panel"
            aria-label={t('close')}
            onClick={() => screen.showOverlay(null)}
          >
            <Icon path={close} size={16} />
          </button>
        }
        tags={!isEmail && <LabelTags labels={view.labels} />}
        actions={
          <>
            <a class="btn small" href={`#customers/${session}`}>
              {t('contact.view_customer')}
            </a>
            {screen.can('changeCustomer') && (
              <button type="button" class="btn small" onClick={() => screen.open('changeCustomer')}>
                {t('ticket.change_customer')}
              </button>
            )}
          </>
        }
      />
      {hasOtherAddress && screen.can('changeCustomer') && (
        <section class="customer-notice">
          <p class="hint">{t('contact.other_address', { address })}</p>
        </section>
      )}
      {known && <CustomerNotice known={known} onMerged={() => void conversation.pane.reload('customer')} />}
      {online !== undefined && !view.link && <Pages online={online} />}
      <Details {...details} only={isEmail ? 'visitor' : undefined} />
      {isEmail && (
        <Details {...details} only="conversation">
          <TicketRows state={state} />
        </Details>
      )}
      {known && known.others.length > 0 && <OtherConversations known={known} merges={merges} />}
      {(past.length > 0 || state.hasEarlier) && (
        <section>
          <h3>{t('visitor.previous_conversations')}</h3>
          <ul class="past-conversations">
            {past.map(({ seq, at, text, score }) => (
              <li key={seq}>
                <button type="button" onClick={() => showMessage(seq)}>
                  <span class="truncate" dir="auto">
                    {text.slice(0, 200)}
                  </span>
                  <span class="muted numeric">
                    {score !== null && `${t('inbox.rated', { n: score })} · `}
                    {timeFormats(t.locale).ago(at, t('now'))}
                  </span>
                </button>
              </li>
            ))}
          </ul>
          {state.hasEarlier && (
            <button type="button" class="btn ghost small" onClick={() => void conversation.loadEarlier()}>
              {t('visitor.show_more')}
            </button>
          )}
        </section>
      )}
    </aside>
  )
}

const showMessage = (seq: number) => document.getElementById(`said-${seq}`)?.scrollIntoView({ block: 'center' })

const PAGES_MAX = 6

/** Lists the pages of this visit, newest first. */
function Pages({ online }: { online: OnlineView | null }) {
  const t = useVisitorWords()
  const now = useNow(30_000)
  if (!online) {
    return (
      <section>
        <h3 class="muted">{t('visitor.offline')}</h3>
      </section>
    )
  }
  const { trail = [], visits, referrer } = online.visit ?? {}
  const from = referrer && hostOf(referrer)
  return (
    <section>
      <h3>
        {t('visitor.online')}
        {visits && <span class="muted">{t('visitor.visit_number', { n: visits })}</span>}
      </h3>
      <ol class="page-history">
        {trail
          .slice(-PAGES_MAX)
          .reverse()
          .map(({ url, title, at_ms }, at) => (
            <li key={`${at_ms} ${url}`} class={at === 0 ? 'current' : ''}>
              <a
                class="truncate"
                href={safeHref(url) ?? undefined}
                target="_blank"
                rel="noopener noreferrer"
                dir="auto"
              >
                {sanitizeName(title) || url}
              </a>
              <span class="numeric">{formatTimestamp(at_ms, now, t)}</span>
            </li>
          ))}
        {from && (
          <li>
            <span class="truncate">{t('visitor.referrer', { place: from })}</span>
          </li>
        )}
      </ol>
    </section>
  )
}

function hostOf(address: string): string | null {
  try {
    return new URL(address).host
  } catch {
    return null
  }
}
