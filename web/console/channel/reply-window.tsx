import { useEffect, useState } from 'preact/hooks'
import type { ChannelLink } from '../../api/types.ts'
import { ApiError } from '../../protocol/api.ts'
import { sanitizeName } from '../../ui/text.ts'
import type { Conversation } from '../desk/conversation.ts'
import { factOf } from '../desk/inbox-row.ts'
import { formatFutureTime } from '../format-time.ts'
import { countParts, windowState } from './limits.ts'
import { TemplateDialog, useWhatsappNumbers } from './whatsapp.ts'
import { useChannelWords } from './words.ts'

const TICK_MS = 15_000

/** The platform's limits on replies, above the composer. `text` is the reply that is being written. */
export function ReplyWindow({
  conversation,
  link,
  text,
  hasFields,
}: {
  conversation: Conversation
  link: ChannelLink
  text: string
  /** Whether the composer shows the recipients and the subject. */
  hasFields: boolean
}) {
  const t = useChannelWords()
  const [, rerender] = useState(0)
  const [isPicking, setPicking] = useState(false)
  useEffect(() => {
    const timer = setInterval(() => rerender(count => count + 1), TICK_MS)
    return () => clearInterval(timer)
  }, [])
  const now = Date.now()
  const state = windowState(link, now)
  const isOver = state === 'closed' || state === 'used'
  const n = link.messages_left
  const time = link.reply_until_ms ? formatFutureTime(link.reply_until_ms, t, now) : ''
  const left = n
    ? t(time ? 'reply_window.messages_left_until' : 'reply_window.messages_left', { n, time })
    : time && t('reply_window.until', { time })
  const parts = isOver ? 0 : countParts(link, text.trim())
  return (
    <>
      {isPicking && (
        <TemplateDialog numbers={[link.account]} session={conversation.session} onClose={() => setPicking(false)} />
      )}
      <div class="reply-window" role="status">
        {conversation.state.view?.channel === 'email' && (
          <Envelope link={link} shown={factOf(conversation.state.view, 'email')} hasFields={hasFields} />
        )}
        {(isOver || left) && (
          <p class={state === 'open' ? '' : 'is-ending'}>{isOver ? t(`reply_window.${state}`) : left}</p>
        )}
        {state === 'closed' && conversation.state.view?.channel === 'whatsapp' && (
          <TemplateButton conversation={conversation} account={link.account} onPick={() => setPicking(true)} />
        )}
        {parts > 1 && <p class="is-ending">{t(n && parts > n ? 'reply_window.too_long' : 'reply_window.split')}</p>}
      </div>
    </>
  )
}

/** Replies go to the sender's address, even if an agent has edited the customer's email address. */
function Envelope({
  link: { address, subject },
  shown,
  hasFields,
}: {
  link: ChannelLink
  shown: string | null
  hasFields: boolean
}) {
  const t = useChannelWords()
  const isEdited = shown !== null && shown.toLowerCase() !== address
  return (
    <>
      {!hasFields && (
        <p dir="auto">
          {t('reply_window.to', { address })}
          {subject && ` · ${t('reply_window.subject', { subject: sanitizeName(subject) })}`}
        </p>
      )}
      {isEdited && <p class="is-ending">{t('reply_window.other_address', { address })}</p>}
    </>
  )
}

function TemplateButton({
  conversation,
  account,
  onPick,
}: {
  conversation: Conversation
  account: string
  onPick(): void
}) {
  const t = useChannelWords()
  const hasPicker = useWhatsappNumbers().includes(account)
  const [result, setResult] = useState<'sent' | 'missing' | 'failed' | null>(null)
  const send = () =>
    conversation.sendTemplate().then(
      () => setResult('sent'),
      error => setResult(error instanceof ApiError && error.status === 422 ? 'missing' : 'failed'),
    )
  return (
    <p>
      {hasPicker && (
        <button type="button" class="btn small" onClick={onPick}>
          {t('template.choose')}
        </button>
      )}{' '}
      <button type="button" class="btn small" onClick={() => void send()}>
        {t('template.send')}
      </button>{' '}
      {result && t(`template.${result}`)}
    </p>
  )
}
