import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { check, clock, warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { serverResponseOf } from '../channel/bounce.ts'
import { findOwnerForSession, saveSessionAddress } from '../customers/address.ts'
import { AddressDialog, LinkDialog, type TakenAddress, useAddressWords } from '../customers/address-dialog.tsx'
import type { Conversation, ConversationState } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { formatFutureTime } from '../format-time.ts'
import { useLoaded } from '../use-loaded.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { usePresence } from '../visitor/use-presence.ts'
import './reply-email.css'
import { confirmationSentAt, failureOf, hasAddress, isImported, isLastMessage } from './state.ts'

interface Props {
  item: MessageItem
  conversation: Conversation
  /** The visitor's name. */
  visitor: string
}

/** Says whether a chat reply was emailed to the visitor, and why not. */
export function ReplyEmail({ item, conversation, visitor }: Props) {
  const t = useAddressWords()
  const state = useStore(conversation)
  const { emailed } = item
  if (!state.view || state.view.link) return null
  if (!emailed) {
    const mayBeMissed = state.isVisitorOnline !== true && !state.view.merged_into && isLastMessage(item, state.items)
    return mayBeMissed && !isImported(item, state) ? <WithoutEvent state={state} /> : null
  }
  if (emailed.state === 'failed') {
    const reason = failureOf(emailed.reason)
    const hasDetail = reason === 'unreachable' || reason === 'other'
    return <NotEmailed reason={t(`emailed.${reason}`)} detail={hasDetail ? emailed.detail : undefined} />
  }
  const address = sanitizeName(emailed.detail ?? '')
  if (emailed.state === 'sent') {
    return (
      <p class="meta reply-email">
        <Icon path={check} size={14} />
        {t('emailed.sent', { address, time: formatFutureTime(emailed.at, t) })}
      </p>
    )
  }
  const sentAt = confirmationSentAt(item, state.items)
  return (
    <>
      <p class="meta reply-email is-missing">
        <Icon path={clock} size={14} />
        {t('emailed.not_yet')}
      </p>
      {sentAt !== undefined && <Waiting conversation={conversation} name={visitor} address={address} sentAt={sentAt} />}
    </>
  )
}

/** A reply gets no `Delivery` event if the visitor has no address, or if missed replies are off. */
function WithoutEvent({ state }: { state: ConversationState }) {
  const t = useAddressWords()
  const { api } = useScreen().desk
  const hasLeft = usePresence(state.session, state.isVisitorOnline === false) === null
  const isReachable = hasAddress(state)
  const site = useLoaded(hasLeft && isReachable ? 'mailboxes' : null, () =>
    api.get<SiteResponse<'Mailboxes'>>('mailboxes'),
  )
  if (!hasLeft || (isReachable && site?.emails_missed_replies !== false)) return null
  return <NotEmailed reason={t(isReachable ? 'emailed.account_off' : 'emailed.no_address')} />
}

function NotEmailed({ reason, detail }: { reason: string; detail?: string | undefined }) {
  const t = useAddressWords()
  return (
    <p class="meta reply-email is-missing">
      <Icon path={warn} size={14} />
      <span>
        <b>{t('emailed.not')}</b> {reason} {detail && <span lang="en">({serverResponseOf(detail)})</span>}
      </span>
    </p>
  )
}

interface WaitingProps {
  conversation: Conversation
  name: string
  address: string
  sentAt: number
}

function Waiting({ conversation, name, address, sentAt }: WaitingProps) {
  const t = useAddressWords()
  const { api } = useScreen().desk
  const { role } = useDesk().me
  const [isEntering, setEntering] = useState(false)
  const [taken, setTaken] = useState<TakenAddress | null>(null)
  const save = async (text: string) => {
    await saveSessionAddress(api, conversation.session, 'email', text)
    await conversation.refresh()
  }
  const enter = async (text: string) => {
    const owner = await findOwnerForSession(api, conversation.session, text)
    // Waits until the first dialog has closed.
    if (owner) setTimeout(() => setTaken({ address: text, owner }))
    else await save(text)
  }
  return (
    <div class="confirmation-card">
      <p>
        <b>{t(name.includes('@') ? 'emailed.waiting_nameless' : 'emailed.waiting', { name, address })}</b>
      </p>
      <p>{t('emailed.waiting_hint', { time: formatFutureTime(sentAt, t) })}</p>
      {role !== 'viewer' && (
        <p class="confirmation-actions">
          <button type="button" class="btn small" onClick={() => setEntering(true)}>
            {t('address.enter')}
          </button>
          <span class="hint">{t('emailed.enter_hint')}</span>
        </p>
      )}
      {isEntering && (
        <AddressDialog title={t('address.enter')} address={address} onSave={enter} onClose={() => setEntering(false)} />
      )}
      {taken && <LinkDialog {...taken} onSave={save} onClose={() => setTaken(null)} />}
    </div>
  )
}
