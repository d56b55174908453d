// The sections of the visitor panel that come from the linked customer.
import { useState } from 'preact/hooks'
import type { ConversationCustomer } from '../../api/types.ts'
import { bubble, mail } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { lazy } from '../../ui/lazy.tsx'
import { timeFormats } from '../../ui/times.ts'
import { customerName } from '../customers/customer.ts'
import { channelName, stateName } from '../list/chips.ts'
import { titleOf, useSummaries } from '../tickets/summaries.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { useVisitorWords } from './words.ts'

const MergeDialog = lazy(() => import('../customers/merge-dialog.tsx').then(file => file.MergeDialog))

/** Suggests a customer for a sender who has not proven who they are, or says that the customer could not be read. */
export function CustomerNotice({ known, onMerged }: { known: ConversationCustomer; onMerged(): void }) {
  const { customer, sender, suggestion, partial } = known
  const t = useVisitorWords()
  // An email that failed the sender check may be forged.
  const canMerge = useDesk().me.role !== 'viewer' && sender !== 'failed'
  const [isMerging, setMerging] = useState(false)
  if (!suggestion && !partial) return null
  return (
    <section class="customer-notice">
      {suggestion && (
        <a href={`#customers/${suggestion.session}`}>
          {t('contact.suggestion', { name: customerName(suggestion, t) })}
        </a>
      )}
      <p class="hint">{t(suggestion ? 'contact.suggestion_hint' : 'contact.partial')}</p>
      {suggestion && canMerge && (
        <div class="profile-actions">
          <button type="button" class="btn small" onClick={() => setMerging(true)}>
            {t('contact.merge')}
          </button>
        </div>
      )}
      {suggestion && isMerging && (
        <MergeDialog customer={customer} other={suggestion} onMerged={onMerged} onClose={() => setMerging(false)} />
      )}
    </section>
  )
}

/** `merges` counts the tickets that were merged into the open one. */
export function OtherConversations({ known, merges }: { known: ConversationCustomer; merges: number }) {
  const { customer, others, more, partial } = known
  const t = useVisitorWords()
  const screen = useScreen()
  const sessions = others.map(({ session }) => session)
  const summaries = useSummaries(sessions, merges)
  return (
    <section class="other-conversations" aria-label={t('contact.others')}>
      <h3>
        {t('contact.others')}
        {more && (
          <a class="muted" href={`#customers/${customer.session}`}>
            {t('contact.view_all')}
          </a>
        )}
      </h3>
      <ul class="past-conversations">
        {others.map(({ session, channel, state, at_ms, is_foreign }) => {
          const summary = summaries?.find(({ ticket }) => ticket.session === session)
          const number = summary?.ticket.number
          const isMerged = Boolean(summary?.ticket.merge_target)
          const status = isMerged ? t('inbox.merged') : stateName(state, t)
          return (
            <li key={session}>
              <button type="button" onClick={() => screen.select(session)}>
                <Icon path={channel === 'email' ? mail : bubble} size={16} />
                <span>
                  <span class="truncate" dir="auto">
                    {summaries ? (summary && titleOf(summary)) || channelName(channel, t) : '…'}
                  </span>
                  <small class="muted numeric">
                    {isMerged || state === 'closed' ? status : <b>{status}</b>}
                    {number && ` · #${number}`} · {timeFormats(t.locale).ago(at_ms, t('now'))}
                    {is_foreign && ` · ${t('contact.foreign')}`}
                  </small>
                </span>
              </button>
            </li>
          )
        })}
      </ul>
      {summaries === null && !partial && <p class="hint">{t('contact.partial')}</p>}
      {screen.can('merge') && (
        <div class="profile-actions">
          <button type="button" class="btn small" onClick={() => screen.open('merge')}>
            {t('ticket.merge')}
          </button>
        </div>
      )}
    </section>
  )
}
