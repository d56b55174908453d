import type { SiteSchema } from '../../api/schemas.ts'
import type { ConversationView } from '../../api/types.ts'
import { useStore } from '../../ui/store.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { useLoaded } from '../use-loaded.ts'
import { useScreen } from '../use-screen.ts'
import { usePresence } from '../visitor/use-presence.ts'
import { type MissedReplyProblem, missedReplyProblem } from './missed-reply.ts'
import { useChannelWords } from './words.ts'

/** Warns that a chat visitor who has left did not get the last reply by email, or will not get the next one. */
export function MissedReplyWarning({ state, view }: { state: ConversationState; view: ConversationView }) {
  const { api, tickets } = useScreen().desk
  useStore(tickets)
  const site = useLoaded('mailboxes', () => api.get<SiteSchema<'Mailboxes'>>('mailboxes'))
  const isEmailOn = site?.emails_missed_replies !== false
  const isUnsubscribed = tickets.get(state.session)?.unsubscribed === true
  const hasFailed = view.attributes.conversation.$undelivered !== undefined
  const problem = hasFailed ? 'email_failed' : missedReplyProblem(view, { isEmailOn, isUnsubscribed })
  return (
    <div class="reply-window" role="status">
      {site && problem && state.isVisitorOnline !== true && !view.merged_into && (
        <WhileOffline session={state.session} problem={problem} />
      )}
    </div>
  )
}

function WhileOffline({ session, problem }: { session: string; problem: MissedReplyProblem | 'email_failed' }) {
  const t = useChannelWords()
  return usePresence(session) === null ? <p class="is-ending">{t(`reply_window.${problem}`)}</p> : null
}
