import type { SiteSchema } from '../../api/schemas.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { useLoaded } from '../use-loaded.ts'
import { useScreen } from '../use-screen.ts'
import { usePresence } from '../visitor/use-presence.ts'
import { useChannelWords } from './words.ts'

/** Warns that a chat visitor who has left will not get the reply at the email address that they gave. */
export function MissedReplyWarning({ state }: { state: ConversationState }) {
  const { api } = useScreen().desk
  const site = useLoaded('mailboxes', () => api.get<SiteSchema<'Mailboxes'>>('mailboxes'))
  return site?.emails_missed_replies === false ? <WhileOffline state={state} /> : null
}

function WhileOffline({ state: { session, isVisitorOnline } }: { state: ConversationState }) {
  const t = useChannelWords()
  const visit = usePresence(session)
  const isOffline = visit === null && isVisitorOnline !== true
  return (
    <div class="reply-window" role="status">
      {isOffline && <p class="is-ending">{t('reply_window.not_emailed')}</p>}
    </div>
  )
}
