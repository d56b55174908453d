import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChatState, FormValues } from '../../protocol/state.ts'
import { isComposing } from '../../ui/keys.ts'
import { useTranslator } from '../../ui/translator.ts'
import { normalizeEmail, VALUE_MAX, validateField } from '../pre-chat/fields.ts'
import { FormField } from '../pre-chat/form-field.tsx'
import { conversationWords } from './words.ts'

interface EmailRequestProps {
  /** The site sends missed replies by email. Otherwise only an agent can use the address. */
  isAutomatic: boolean
  form: FormValues | undefined
  onInput: (email: string) => void
  onSave: (email: string) => void
  /** Set if the visitor has opened the form, to add or correct their address. */
  change?: { takesFocus: boolean; onCancel: () => void }
}

/** Asks for the email address of a visitor who is waiting for a reply, or lets them correct it. */
export function EmailRequest({ isAutomatic, form, onInput, onSave, change }: EmailRequestProps) {
  const t = useTranslator()
  const input = useRef<HTMLInputElement>(null)
  const email = form?.email ?? ''
  const [isSubmitted, setSubmitted] = useState(false)
  const error = validateField({ name: 'email', required: true }, email)
  useEffect(() => {
    if (change?.takesFocus) input.current?.focus()
  }, [change?.takesFocus])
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
              onInput={event => onInput(event.currentTarget.value)}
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

/** A user who has signed in is asked only if replies can be emailed. */
export const needsEmail = ({ email, isEmailLocked, isIdentified, site }: ChatState) =>
  !email && !isEmailLocked && (!isIdentified || site.emailsReplies === true)

/** Says where replies go, and whether a confirmation request comes first. */
export function ReplyAddress({ state, onChange }: { state: ChatState; onChange: () => void }) {
  const t = useTranslator()
  const words = conversationWords(t)
  return (
    <p class="reply-address">
      {state.site.emailsReplies ? t('away.thanks', { email: state.email ?? '' }) : `${t('form.email')}: ${state.email}`}{' '}
      {canChangeEmail(state) && (
        <button type="button" title={words.changeEmail} onClick={onChange}>
          {words.change}
        </button>
      )}
      {state.site.emailsReplies && canChangeEmail(state) && !state.isEmailConfirmed && (
        <span>{words.confirmsFirst}</span>
      )}
    </p>
  )
}
