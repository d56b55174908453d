import { useState } from 'preact/hooks'
import { useTranslator } from '../../ui/translator.ts'
import { VALUE_MAX, validateField } from '../pre-chat/fields.ts'
import { FormField } from '../pre-chat/form-field.tsx'

interface EmailRequestProps {
  /** The site sends missed replies by email. Otherwise only an agent can use the address. */
  isAutomatic: boolean
  onSave: (email: string) => void
}

/** Asks for the email address of a visitor who is waiting for a reply. */
export function EmailRequest({ isAutomatic, onSave }: EmailRequestProps) {
  const t = useTranslator()
  const [email, setEmail] = useState('')
  const [isSubmitted, setSubmitted] = useState(false)
  const error = validateField({ name: 'email', required: true }, email)
  return (
    <form
      class="email-request"
      noValidate
      onSubmit={event => {
        event.preventDefault()
        setSubmitted(true)
        if (!error) onSave(email.trim())
      }}
    >
      <FormField
        id="away-email"
        label={t(isAutomatic ? 'away.email' : 'away.contact')}
        error={isSubmitted ? error : null}
      >
        {common => (
          <div class="email-row">
            <input
              {...common}
              type="email"
              autocomplete="email"
              maxLength={VALUE_MAX}
              placeholder={t('form.email')}
              value={email}
              onInput={event => setEmail(event.currentTarget.value)}
            />
            <button type="submit" class="btn primary">
              {t('away.save')}
            </button>
          </div>
        )}
      </FormField>
    </form>
  )
}
