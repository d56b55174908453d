import { useState } from 'preact/hooks'
import { person } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import type { Conversation } from '../desk/conversation.ts'
import { forwardedSenders } from '../tickets/contacts.ts'
import { setCustomer } from '../tickets/set-customer.ts'
import { useScreen } from '../use-screen.ts'
import { useAction } from '../visitor/use-action.ts'
import { useCardWords } from './words.ts'

interface OfferedCustomerProps {
  conversation: Conversation
  /** The sender of the forwarded email. */
  offered: string
  /** The teammate who forwarded it, and who is the customer until the agent decides. */
  teammate: string
  /** The forward's text, which may name its sender. */
  text: string
}

/** Offers the sender of a teammate's forward as the ticket's customer. */
export function OfferedCustomer({ conversation, offered, teammate, text }: OfferedCustomerProps) {
  const t = useCardWords()
  const screen = useScreen()
  const [isDecided, setDecided] = useState(false)
  const { run, problem } = useAction()
  const choose = async (address: string) => {
    const name = forwardedSenders(text).find(sender => sender.address === address)?.name ?? null
    if (!(await run(() => setCustomer(screen.desk, conversation, { address, name })))) return
    setDecided(true)
    // The button disappears with the focus.
    screen.write()
  }
  if (isDecided) return null
  return (
    <p class="email-band is-offer">
      <Icon path={person} size={14} />
      <span class="spacer">{t('email_card.forwarded_by_teammate', { address: offered })}</span>
      {problem && <span role="alert">{t('action.failed')}</span>}
      {screen.can('changeCustomer') && (
        <>
          <button type="button" onClick={() => void choose(offered)}>
            <b>{t('email_card.make_customer')}</b>
          </button>
          <button type="button" onClick={() => void choose(teammate)}>
            {t('email_card.keep_teammate')}
          </button>
        </>
      )}
    </p>
  )
}
