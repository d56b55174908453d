import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { down } from '../../ui/action-icons.ts'
import { pass } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { findLast } from '../../ui/list.ts'
import { shortName, visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { LogRows } from '../conversation/log.tsx'
import { useDraft } from '../conversation/use-composer-state.ts'
import type { Conversation } from '../desk/conversation.ts'
import { hasContent } from '../desk/drafts.ts'
import { useScreen } from '../use-screen.ts'
import { emailOf, useEmails } from './emails.ts'
import { useCardWords } from './words.ts'

interface SideConversationProps {
  session: string
  customer: string
  /** The last event of the original ticket, which gets one when its side conversation receives an email. */
  head: number | undefined
}

/** A forward and its answers, inside the original ticket. It shows the newest email until it is expanded. */
export function SideConversation({ session, customer, head }: SideConversationProps) {
  const t = useCardWords()
  const screen = useScreen()
  const conversation = screen.desk.conversation(session)
  const state = useStore(conversation)
  const emails = useEmails(state)
  const draft = useDraft(session)
  const { side } = useStore(screen)
  const [isOpen, setOpen] = useState(false)
  useLayoutEffect(() => void conversation.refresh(), [conversation, head])
  const element = useShown(
    conversation,
    state.items.reduce((last, { seq }) => Math.max(last, seq ?? 0), 0),
    hasContent(draft),
  )
  if (!state.view) return null
  const messages = state.items.filter(item => item.kind === 'message' && !item.isRecalled)
  // A forward that was undone is shown only for its draft.
  if (messages.length === 0 && state.view.state === 'closed' && !hasContent(draft)) return null
  const startOf = ({ seq }: { seq: number | null }) => emailOf(emails, seq)?.of ?? seq
  const starts = [...new Set(messages.map(startOf))]
  const items = isOpen
    ? state.items.filter(({ kind }) => kind !== 'activity')
    : messages.filter(item => startOf(item) === starts.at(-1))
  // The thread keeps its first address, even if that was mistyped and corrected.
  const address =
    findLast(emails?.emails ?? [], ({ reply }) => Boolean(reply))?.reply?.to[0] ?? state.view.link?.address
  const title = t('email_card.side', { address: address ?? '', name: shortName(customer) })
  return (
    <li ref={element} class="side-conversation">
      <div class="email-band">
        <Icon path={pass} size={14} flips />
        <span class="spacer">{title}</span>
        {starts.length > 1 && (
          <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {t('email_card.count', { n: starts.length })}
            <Icon path={down} size={14} />
          </button>
        )}
        {hasContent(draft) && !side && (
          <button type="button" onClick={() => screen.writeSide({ session })}>
            <b>{t('email_card.draft')}</b>
          </button>
        )}
        <button type="button" onClick={() => screen.select(session)}>
          <b>{t('email_card.open_side')}</b>
        </button>
      </div>
      <ol aria-label={title}>
        <LogRows
          conversation={conversation}
          state={{ ...state, items }}
          name={visitorName(conversation.row, session, t)}
          emails={emails}
          isMerged
          isSide
          onCanned={ignore}
        />
      </ol>
    </li>
  )
}

/**
 * Marks the side conversation as read up to the event `last` once the returned element is on screen. If it is the
 * agent's own and has no draft, it is then resolved with its ticket.
 */
function useShown(conversation: Conversation, last: number, hasDraft: boolean) {
  const { shownSides } = useScreen()
  const element = useRef<HTMLLIElement>(null)
  const [seen, setSeen] = useState(0)
  const { session, isMine } = conversation
  useEffect(() => {
    const target = element.current
    if (!target || !last) return
    const observer = new IntersectionObserver(entries => {
      if (document.hidden || !entries.at(-1)?.isIntersecting) return
      conversation.markRead()
      setSeen(last)
    })
    const observe = () => {
      observer.disconnect()
      observer.observe(target)
    }
    observe()
    document.addEventListener('visibilitychange', observe)
    return () => {
      observer.disconnect()
      document.removeEventListener('visibilitychange', observe)
    }
  }, [conversation, last, isMine])
  useLayoutEffect(() => {
    if (isMine && !hasDraft && seen > 0 && seen === last) shownSides.set(session, seen)
    return () => void shownSides.delete(session)
  }, [session, isMine, hasDraft, seen, last])
  return element
}

const ignore = () => {}
