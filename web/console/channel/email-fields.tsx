import { useEffect, useId, useLayoutEffect, useState } from 'preact/hooks'
import type { EmailEnvelope } from '../../protocol/frames.ts'
import { Markdown } from '../../ui/markdown.tsx'
import type { ComposerState } from '../conversation/use-composer-state.ts'
import type { Conversation } from '../desk/conversation.ts'
import { type Envelope, envelopeProblem, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import { useScreen } from '../use-screen.ts'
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
  const { drafts } = useScreen().desk
  const { session } = conversation
  const id = useId()
  const loaded = useThreadEmails(conversation)
  const [showsCopies, setShowsCopies] = useState(false)
  const [isForwarding, setForwarding] = useState(false)
  const defaults = defaultsOf(loaded, composer.target?.item.seq ?? 0)
  useLayoutEffect(() => composer.setEmailDefaults(defaults), [JSON.stringify(defaults)])
  if (!loaded || !defaults) return null
  const envelope = { ...defaults, ...composer.envelope }
  const change = (part: EmailEnvelope) => drafts.setEnvelope(session, { ...drafts.get(session).envelope, ...part })
  const verified = loaded.emails.flatMap(email => (email.verified ? [email.author] : []))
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
          verified={verified}
          adders={composer.addressAdders}
          onChange={addresses => {
            if (field !== 'to') setShowsCopies(true)
            change({ [field]: addresses })
          }}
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

/** Null while the node cannot send composed emails. A quote selects the subject of its email. */
function defaultsOf(loaded: ThreadEmails | null, quoted: number): Envelope | null {
  const thread = loaded?.thread
  if (typeof thread?.signature !== 'string') return null
  const email = loaded?.emails.find(({ of, last }) => of && last && of <= quoted && quoted <= last)
  return { to: [thread.to], cc: thread.cc, bcc: [], subject: (email ?? thread).subject, signature: true }
}

/** Loads the thread again after each event. */
function useThreadEmails({ session, head }: Conversation): ThreadEmails | null {
  const { api } = useScreen().desk
  const [loaded, setLoaded] = useState<{ session: string; emails: ThreadEmails } | null>(null)
  useEffect(() => {
    let isCurrent = true
    const load = () => {
      if (!isCurrent) return
      api.get<ThreadEmails>(`conversations/${session}/emails`).then(
        emails => isCurrent && setLoaded({ session, emails }),
        () => setTimeout(load, RETRY_MS),
      )
    }
    load()
    return () => {
      isCurrent = false
    }
  }, [api, session, head])
  return loaded?.session === session ? loaded.emails : null
}
