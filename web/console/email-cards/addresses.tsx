import { useState } from 'preact/hooks'
import { down } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { RECIPIENT_FIELDS } from '../desk/envelope.ts'
import type { Email } from './emails.ts'
import { useCardWords } from './words.ts'

const FIELDS = ['from', 'reply_to', ...RECIPIENT_FIELDS] as const

/** An email's recipients in one line, which opens to show all of its addresses and its subject. */
export function EmailAddresses({ email }: { email: Email }) {
  const t = useCardWords()
  const [isOpen, setOpen] = useState(false)
  const addresses = { ...email, from: email.from ? [email.from] : [] }
  const summary = RECIPIENT_FIELDS.filter(field => email[field].length > 0).map(field => {
    const names = email[field].map(({ name, address }) => sanitizeName(name) || address)
    return `${t(`email_card.${field}`)} ${names.join(', ')}`
  })
  return (
    <div class="email-addresses">
      <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <span class="truncate">{summary.join(' · ') || t('filtered.details')}</span>
        <Icon path={down} size={14} />
      </button>
      {isOpen && (
        <dl>
          {FIELDS.filter(field => addresses[field].length > 0).map(field => (
            <div key={field}>
              <dt>{t(`email_card.${field}`)}</dt>
              <dd>
                {addresses[field].map(({ name, address }, at) => (
                  <span key={at}>
                    {at > 0 && ', '}
                    {name && <bdi>{sanitizeName(name)} </bdi>}
                    <bdi>{name ? `<${address}>` : address}</bdi>
                  </span>
                ))}
              </dd>
            </div>
          ))}
          <div>
            <dt>{t('visitor.subject')}</dt>
            <dd dir="auto">{sanitizeName(email.subject) || t('email_card.no_subject')}</dd>
          </div>
        </dl>
      )}
    </div>
  )
}
