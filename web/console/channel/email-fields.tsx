import { createPortal } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { EmailEnvelope } from '../../protocol/frames.ts'
import { eyeOff } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { findLast } from '../../ui/list.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { personName, shortName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import type { ComposerState } from '../conversation/use-composer-state.ts'
import { usePart } from '../conversation/use-part.ts'
import type { Conversation } from '../desk/conversation.ts'
import { isReplyStarted } from '../desk/drafts.ts'
import { envelopeProblem, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import { useScreen } from '../use-screen.ts'
import { emailAt, hintsOf, mergedPeople, noticeOf, quotationOf, readdress, replyOf, subjectOf } from './audience.ts'
import type { ThreadEmails } from './email-drafts.ts'
import { CopyCount, EnvelopeBar } from './envelope-bar.tsx'
import { Recipients } from './recipients.tsx'
import { usePastedScreenshots } from './screenshots.ts'
import { SenderRow } from './sender-row.tsx'
import { useChannelWords } from './words.ts'

export const SUBJECT_MAX = 250
/** The files of one email. The node sends the rest as links. */
export const ATTACHED_BYTES_MAX = 17 << 20
const NOTICE_ACTIONS = {
  outdated: 'email.use_latest',
  awaiting: 'email.add_recipient',
  left_out: 'email.add_recipient',
  merged: 'email.add_recipient',
  customer_added: 'email.remove_customer',
} as const

interface EmailFieldsProps {
  conversation: Conversation
  composer: ComposerState
  /** The customer's name. */
  name: string
  /** The element beside Send that shows what the reply leaves out. */
  statusSlot: HTMLElement | null
  /** Cancels a send that waits for an upload, which could otherwise use half of an address. */
  onType: () => void
}

/** The recipients of a reply in one line, which opens to edit them, the subject, the quotation and the signature. */
export function EmailFields({ conversation, composer, name, statusSlot, onType }: EmailFieldsProps) {
  const t = useChannelWords()
  const screen = useScreen()
  const { drafts } = screen.desk
  const { session } = conversation
  const id = useId()
  // The ticket says who waits, and whether the customer can be changed.
  useStore(screen.desk.tickets)
  const ticket = screen.desk.tickets.get(session)
  const merged = useMergeSources(ticket?.merge_sources ?? [])
  const sources = merged.flatMap(({ view }) => view?.link ?? [])
  const loaded = useThreadEmails(conversation)
  const [isOpen, setOpen] = useState(false)
  const draft = drafts.get(session)
  const reply = loaded ? replyOf(loaded, composer.target?.item.seq ?? 0) : undefined
  const recipients = reply && { ...(draft.audience ?? reply.audience), bcc: [] }
  const defaults = recipients && {
    ...recipients,
    subject: subjectOf(reply, { ...recipients, ...draft.envelope }, sources),
    signature: true,
  }
  const received = conversation.state.items.filter(item => item.kind === 'message' && item.from === 'visitor')
  const incoming = received.at(-1)
  useChange(incoming?.seq, () => isOpen || draft.quoted || drafts.resetIfEmpty(session))
  const lacksRecipient = draft.envelope?.to?.length === 0
  useLayoutEffect(() => setOpen(wasOpen => wasOpen || lacksRecipient), [lacksRecipient])
  useLayoutEffect(() => {
    // Another tab shares the draft, but may not have loaded the email that the agent chose here.
    if (reply && !draft.audience && isReplyStarted(draft) && document.hasFocus())
      drafts.setAudience(session, reply.audience)
  })
  useLayoutEffect(() => {
    const moved = loaded && readdress(loaded, draft)
    if (!moved) return
    drafts.setAudience(session, moved.audience)
    drafts.setEnvelope(session, moved.envelope)
  })
  useLayoutEffect(() => composer.setEmailDefaults(defaults), [JSON.stringify(defaults)])
  const customer = reply?.customerAddresses ?? []
  useLayoutEffect(() => composer.setCustomerAddresses(customer), [customer.join()])
  usePastedScreenshots(conversation, composer)
  if (!loaded || !reply || !defaults) return null
  const envelope = { ...defaults, ...draft.envelope }
  const change = (part: EmailEnvelope) => drafts.setEnvelope(session, { ...drafts.get(session).envelope, ...part })
  const hints = hintsOf(reply, envelope, draft.audience, ticket, mergedPeople(conversation.state, merged))
  const choose = (recipients: EmailEnvelope) => {
    onType()
    change(recipients)
    // The button disappears, and a menu gives the focus back to its own button first.
    setTimeout(() => screen.write())
  }
  const offer = (label: string, recipients: EmailEnvelope) => (
    <button type="button" key={label} class="envelope-action" onClick={() => choose(recipients)}>
      {label}
    </button>
  )
  const answered = findLast(received, ({ seq }) => !emailAt(loaded.emails, seq ?? 0)?.is_from_teammate)
  const quotation = quotationOf(loaded, envelope.reply_to ?? composer.target?.item.seq ?? answered?.seq ?? 0, envelope)
  const isQuoted = envelope.quote ?? quotation?.isDefault
  const omitsQuote = loaded.thread?.quoting && quotation && !isQuoted && !quotation.isShared
  const problem = envelopeProblem(envelope) ?? (composer.uploads.some(({ failure }) => failure) ? 'failed_file' : null)
  const notice = problem ? null : noticeOf(reply, envelope, hints)
  const signature = loaded.thread?.signature
  const missing = [...new Set([...hints.awaiting, ...hints.offered, ...hints.merged])].filter(
    address => address !== notice?.address,
  )
  const fields = (
    <div class="envelope-fields">
      <SenderRow account={conversation.state.view?.link?.account ?? ''} />
      {RECIPIENT_FIELDS.map(field => (
        <Recipients
          key={field}
          label={t(`email.${field}`)}
          addresses={envelope[field]}
          highlighted={hints.added}
          adders={composer.addressAdders}
          onChange={addresses => change({ [field]: addresses })}
        />
      ))}
      <div class="envelope-row">
        <label for={id}>{t('email.subject')}</label>
        <input
          id={id}
          dir="auto"
          autocomplete="off"
          maxLength={SUBJECT_MAX}
          value={envelope.subject}
          placeholder={defaults.subject}
          onInput={event => change({ subject: event.currentTarget.value })}
        />
      </div>
      {hints.omitsCustomer && (
        <p class="envelope-row is-text">
          {t('email.omits_customer')}
          {offer(t('email.write_to_customer'), reply.customer)}
          {screen.can('changeCustomer') && (
            <button type="button" class="envelope-action" onClick={() => screen.open('changeCustomer')}>
              {t('ticket.change_customer')}
            </button>
          )}
        </p>
      )}
      {missing.length > 0 && (
        <p class="envelope-row is-text">
          {missing.map(address => offer(t('email.add_cc', { address }), { cc: [...envelope.cc, address] }))}
        </p>
      )}
      {quotation && (
        <div class="envelope-row is-text">
          <label>
            {/* The choice names its email, so that one that arrives later is never quoted in its place. */}
            <input
              type="checkbox"
              checked={isQuoted}
              onChange={() => change({ quote: !isQuoted, reply_to: quotation.of })}
            />{' '}
            {t('email.quote', { address: quotation.author })}
          </label>
          {omitsQuote && <span>{t('email.not_quoted')}</span>}
        </div>
      )}
      {signature && (
        <div class="envelope-row is-text">
          <label>
            <input
              type="checkbox"
              checked={envelope.signature}
              onChange={() => change({ signature: !envelope.signature })}
            />{' '}
            {t('email.signature')}
          </label>
          {envelope.signature && (
            <div class="signature truncate">
              <Markdown text={signature.replaceAll('\n', ' · ')} isTyped />
            </div>
          )}
        </div>
      )}
    </div>
  )
  const status = (
    <>
      {omitsQuote && (
        <span class="truncate wide-only" title={t('email.not_quoted')}>
          {t('email.omits_quote')}
        </span>
      )}
      {hints.omitsCustomer && (
        <span class="tag info">
          <Icon path={eyeOff} size={14} />
          <span class="truncate">{t('email.without', { name: shortName(name) })}</span>
        </span>
      )}
    </>
  )
  const overtaken = problem ? undefined : composer.teammateReply
  const arrived = problem ? undefined : composer.newEmail
  const author = loaded.emails.find(({ of }) => of === arrived?.seq)?.author
  const isStopped = Boolean(overtaken || arrived)
  const hasLinks = composer.uploads.reduce((sum, { bytes }) => sum + bytes, 0) > ATTACHED_BYTES_MAX
  // A quotation can show an email to someone who was not on it, which matters more than who is missing.
  const exposesQuote = !problem && isQuoted && quotation && !quotation.isShared
  return (
    <div class="envelope" onInput={onType}>
      <EnvelopeBar
        envelope={envelope}
        everyone={draft.audience ?? reply.audience}
        highlighted={hints.added}
        isOpen={isOpen}
        onToggle={() => {
          composer.addTypedAddresses()
          setOpen(!isOpen)
        }}
        onChoose={choose}
      />
      <CopyCount envelope={envelope} />
      {isOpen && fields}
      {statusSlot && createPortal(status, statusSlot)}
      <div class="envelope-notices" aria-live="polite">
        {problem && (
          <p class="envelope-notice has-error" role="alert">
            {t(`email.${problem}`)}
          </p>
        )}
        {overtaken && (
          <p class="envelope-notice" role="alert">
            <span>{t('email.teammate_replied', { name: personName(screen.desk.state.people, overtaken.agent) })}</span>
            <button type="button" class="envelope-action" onClick={() => screen.select(session, overtaken.seq)}>
              {t('email.show_reply')}
            </button>
          </p>
        )}
        {arrived && (
          <p class="envelope-notice" role="alert">
            <span>{t('email.wrote_again', { name: author && !customer.includes(author) ? author : name })}</span>
            <button type="button" class="envelope-action" onClick={() => screen.select(session, arrived.seq)}>
              {t('email.show_email')}
            </button>
          </p>
        )}
        {exposesQuote && !isStopped && (
          <p class="envelope-notice">
            <span>{t('email.quote_shared')}</span>
            {offer(t('email.remove_quote'), { quote: false })}
          </p>
        )}
        {notice && (isStopped ? notice.kind === 'outdated' : !exposesQuote) && (
          <p class="envelope-notice">
            <span>{t(`email.${notice.kind}`, { address: notice.address })}</span>
            {offer(t(NOTICE_ACTIONS[notice.kind]), notice.fix)}
          </p>
        )}
        {hints.added.length > 0 && !problem && !isOpen && (
          <p class="envelope-hint">
            <span class="tag warn">{t('email.new_tag')}</span>{' '}
            {t('email.new_recipients', { address: hints.added.join(', ') })}
          </p>
        )}
        {hasLinks && !problem && <p class="envelope-hint">{t('email.as_links')}</p>}
      </div>
    </div>
  )
}

/** Calls `onChange` when the value changes, but not for its first one. */
function useChange(value: unknown, onChange: () => void) {
  const previous = useRef(value)
  useLayoutEffect(() => {
    if (previous.current !== value) onChange()
    previous.current = value
  }, [value])
}

/** The tickets that were merged into this one, with their emails. */
function useMergeSources(sessions: readonly string[]) {
  const { desk } = useScreen()
  const [, rerender] = useState(0)
  const sources = sessions.map(session => desk.conversation(session))
  useLayoutEffect(() => {
    const stops = sources.flatMap(each => [
      each.subscribe(() => rerender(count => count + 1)),
      each.pane.watch('emails'),
    ])
    return () => {
      for (const stop of stops) stop()
    }
  }, [sessions.join()])
  return sources.map(({ state }) => state)
}

/** The emails of the whole log. Those of an earlier customer are never returned. */
function useThreadEmails(conversation: Conversation): ThreadEmails | null {
  useStore(conversation)
  usePart(conversation.session, 'emails')
  const { emails, view } = conversation.state
  return emails && emails.address === view?.link?.address ? emails : null
}
