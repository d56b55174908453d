import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChatState } from '../../protocol/state.ts'
import { isComposing } from '../../ui/keys.ts'
import { useTranslator } from '../../ui/translator.ts'
import { normalizeEmail, VALUE_MAX, validateField } from '../pre-chat/fields.ts'
import { FormField } from '../pre-chat/form-field.tsx'
import { changeWords } from './change-words.ts'

interface EmailRequestProps {
  /** The site sends missed replies by email. Otherwise only an agent can use the address. */
  isAutomatic: boolean
  onSave: (email: string) => void
  /** Set if the visitor corrects this address. The form then takes the focus. */
  change?: { email: string; onCancel: () => void }
}

/** Asks for the email address of a visitor who is waiting for a reply, or lets them correct it. */
export function EmailRequest({ isAutomatic, onSave, change }: EmailRequestProps) {
  const t = useTranslator()
  const input = useRef<HTMLInputElement>(null)
  const [email, setEmail] = useState(change?.email ?? '')
  const [isSubmitted, setSubmitted] = useState(false)
  const error = validateField({ name: 'email', required: true }, email)
  useEffect(() => {
    if (change) input.current?.focus()
  }, [])
  return (
    <form
      class={`email-request ${change ? 'is-change' : ''}`}
      noValidate
      onSubmit={event => {
        event.preventDefault()
        setSubmitted(true)
        if (!error) onSave(normalizeEmail(email))
      }}
      onKeyDown={event => {
        if (!change || event.key !== 'Escape' || isComposing(event)) return
        // Otherwise the panel would close.
        event.stopPropagation()
        change.onCancel()
      }}
    >
      <FormField
        id={change ? 'changed-email' : 'away-email'}
        label={t(isAutomatic ? 'away.email' : 'away.contact')}
        error={isSubmitted ? error : null}
      >
        {common => (
          <div class="email-row">
            <input
              {...common}
              ref={input}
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
            {change && (
              <button type="button" class="btn" onClick={change.onCancel}>
                {t('cancel')}
              </button>
            )}
          </div>
        )}
      </FormField>
    </form>
  )
}

export const canChangeEmail = ({ email, isEmailLocked }: ChatState) => !!email && !isEmailLocked

/** Says where replies go. */
export function ReplyAddress({ state, onChange }: { state: ChatState; onChange: () => void }) {
  const t = useTranslator()
  const { button, action } = changeWords(t)
  return (
    <p>
      {t('away.thanks', { email: state.email ?? '' })}{' '}
      {canChangeEmail(state) && (
        <button type="button" class="btn small" title={action} onClick={onChange}>
          {button}
        </button>
      )}
    </p>
  )
}
