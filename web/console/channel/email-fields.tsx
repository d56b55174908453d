import { useEffect, useId, useLayoutEffect, useState } from 'preact/hooks'
import { ApiError } from '../../protocol/api.ts'
import type { EmailEnvelope } from '../../protocol/frames.ts'
import { findLast } from '../../ui/list.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { useStore } from '../../ui/store.ts'
import type { ComposerState } from '../conversation/use-composer-state.ts'
import type { Conversation } from '../desk/conversation.ts'
import { isReplyStarted } from '../desk/drafts.ts'
import { type Audience, envelopeProblem, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import { loadEmails } from '../email-cards/emails.ts'
import { useScreen } from '../use-screen.ts'
import { hintsOf, quotationOf, replyOf } from './audience.ts'
import type { ThreadEmails } from './email-drafts.ts'
import { ForwardDialog } from './forward-dialog.tsx'
import { Recipients } from './recipients.tsx'
import { useChannelWords } from './words.ts'

const RETRY_MS = 3000
const SUBJECT_MAX = 250

interface EmailFieldsProps {
  conversation: Conversation
  composer: ComposerState
  /** Cancels a send that waits for an upload, which could otherwise use half of an address. */
  onType: () => void
}

/** The recipients, subject and signature of a reply. It is outside the composer's form, so Enter never sends. */
export function EmailFields({ conversation, composer, onType }: EmailFieldsProps) {
  const t = useChannelWords()
  const screen = useScreen()
  const { drafts } = screen.desk
  const { session } = conversation
  const id = useId()
  // The ticket says who waits, and whether the customer can be changed.
  useStore(screen.desk.tickets)
  const loaded = useThreadEmails(conversation)
  const [showsCopies, setShowsCopies] = useState(false)
  const [isForwarding, setForwarding] = useState(false)
  const draft = drafts.get(session)
  const reply = loaded ? replyOf(loaded, composer.target?.item.seq ?? 0) : undefined
  const defaults = reply && { ...(draft.audience ?? reply.audience), bcc: [], subject: reply.subject, signature: true }
  useLayoutEffect(() => {
    // Another tab shares the draft, but does not know which email the agent chose here.
    if (reply && !draft.audience && isReplyStarted(draft) && document.hasFocus())
      drafts.setAudience(session, reply.audience)
  })
  useLayoutEffect(() => composer.setEmailDefaults(defaults), [JSON.stringify(defaults)])
  if (!loaded || !reply || !defaults) return null
  const envelope = { ...defaults, ...draft.envelope }
  const change = (part: EmailEnvelope) => drafts.setEnvelope(session, { ...drafts.get(session).envelope, ...part })
  const hints = hintsOf(reply, envelope, draft.audience, screen.desk.tickets.get(session)?.awaiting)
  const offer = (label: string, recipients: Partial<Audience>) => (
    <button
      type="button"
      key={label}
      class="btn small"
      onClick={() => {
        onType()
        change(recipients)
        // The button disappears.
        screen.write()
      }}
    >
      {label}
    </button>
  )
  const incoming = findLast(conversation.state.items, item => item.kind === 'message' && item.from === 'visitor')
  const quotation = quotationOf(loaded, envelope.reply_to ?? composer.target?.item.seq ?? incoming?.seq ?? 0, envelope)
  const isQuoted = envelope.quote ?? quotation?.isDefault
  const shown = RECIPIENT_FIELDS.filter(field => field === 'to' || showsCopies || envelope[field].length > 0)
  const problem = envelopeProblem(envelope) ?? (composer.uploads.some(({ failure }) => failure) ? 'failed_file' : null)
  const signature = loaded.thread?.signature
  return (
    <div class="envelope" onInput={onType}>
      {shown.map(field => (
        <Recipients
          key={field}
          label={t(`email.${field}`)}
          addresses={envelope[field]}
          adders={composer.addressAdders}
          onChange={addresses => {
            if (field !== 'to') setShowsCopies(true)
            change({ [field]: addresses })
          }}
        />
      ))}
      <div aria-live="polite">
        {hints.isOutdated && (
          <p class="envelope-row envelope-hint">
            {t('email.outdated', { addresses: [...reply.audience.to, ...reply.audience.cc].join(', ') })}
            {offer(t('email.use_latest'), reply.audience)}
          </p>
        )}
        {hints.omitsCustomer && (
          <p class="envelope-row envelope-hint">
            {t('email.omits_customer')}
            {offer(t('email.write_to_customer'), reply.customer)}
            {screen.can('changeCustomer') && (
              <button type="button" class="btn small" onClick={() => screen.open('changeCustomer')}>
                {t('ticket.change_customer')}
              </button>
            )}
          </p>
        )}
        {hints.awaiting.map(address => (
          <p key={address} class="envelope-row envelope-hint">
            {t('email.awaiting', { address })}
            {offer(t('email.add_recipient'), { cc: [...envelope.cc, address] })}
          </p>
        ))}
      </div>
      {(hints.offered.length > 0 || envelope.cc.length > 0) && (
        <p class="envelope-row">
          {envelope.cc.length > 0 &&
            envelope.to.length > 0 &&
            offer(t('email.reply_to_author', { address: envelope.to.join(', ') }), { cc: [] })}
          {hints.offered.map(address => offer(t('email.add_cc', { address }), { cc: [...envelope.cc, address] }))}
        </p>
      )}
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
        <button
          type="button"
          class="btn small"
          aria-expanded={showsCopies}
          onClick={() => {
            composer.addTypedAddresses()
            setShowsCopies(!showsCopies)
          }}
        >
          {t('email.copies')}
        </button>
        <button type="button" class="btn small" onClick={() => setForwarding(true)}>
          {t('email.forward')}
        </button>
      </div>
      {quotation && (
        <div class="envelope-row">
          <label>
            {/* The choice names its email, so that one that arrives later is never quoted in its place. */}
            <input
              type="checkbox"
              checked={isQuoted}
              onChange={() => change({ quote: !isQuoted, reply_to: quotation.of })}
            />{' '}
            {t('email.quote', { address: quotation.author })}
          </label>
          {isQuoted && !quotation.isShared && <span class="envelope-hint">{t('email.quote_shared')}</span>}
        </div>
      )}
      {signature && (
        <div class="envelope-row">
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
      {problem && <p role="alert">{t(`email.${problem}`)}</p>}
      {isForwarding && (
        <ForwardDialog conversation={conversation} subject={defaults.subject} onClose={() => setForwarding(false)} />
      )}
    </div>
  )
}

/** Loads the emails of the whole log, and again after each event. */
function useThreadEmails({ session, head, state }: Conversation): ThreadEmails | null {
  const first = state.items[0]?.seq ?? 1
  const { api } = useScreen().desk
  const [loaded, setLoaded] = useState<{ session: string; emails: ThreadEmails } | null>(null)
  useEffect(() => {
    let isCurrent = true
    const load = () => {
      if (!isCurrent) return
      loadEmails(api, session, first).then(
        emails => isCurrent && setLoaded({ session, emails }),
        error => {
          // An older node lacks the route, and sends plain messages to the thread.
          if (error instanceof ApiError && error.status === 404)
            setLoaded(known => known ?? { session, emails: { emails: [], thread: null } })
          setTimeout(load, RETRY_MS)
        },
      )
    }
    load()
    return () => {
      isCurrent = false
    }
  }, [api, session, head, first])
  return loaded?.session === session ? loaded.emails : null
}
