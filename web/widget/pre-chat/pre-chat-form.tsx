import { useRef, useState } from 'preact/hooks'
import { type ChatActions, TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import type { ChatState } from '../../protocol/state.ts'
import { moon } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { byteLength } from '../../ui/sizes.ts'
import { safeHref } from '../../ui/text.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'
import { awayHintKey, isAway, replyMinutes } from '../availability.ts'
import { Header } from '../header.tsx'
import { describeOpening } from '../opening.ts'
import { TeamChoice } from '../team-choice.tsx'
import { CustomField } from './custom-field.tsx'
import { factsOf, fieldsOf, validateField, valuesOf } from './fields.ts'
import { FormField } from './form-field.tsx'
import './pre-chat.css'

interface PreChatFormProps {
  state: ChatState
  chat: ChatActions
  onBack: () => void
  onClose: () => void
  locale: string
  onSent: () => void
}

/**
 * The form for the first message and the site's fields. It is also used to leave a message while the site is closed.
 */
export function PreChatForm({ state, chat, locale, onBack, onClose, onSent }: PreChatFormProps) {
  const t = useTranslator()
  const { site } = state
  const form = useRef<HTMLFormElement>(null)
  const saved = state.forms?.preChat ?? {}
  // Autofill changes several fields before the next render.
  const save = (name: string, value: string) => chat.setForm('preChat', { ...chat.state.forms?.preChat, [name]: value })
  const team = site.teams.find(each => each.team === saved.team)?.team ?? state.team
  // Validation errors appear after the first attempt to submit, and then update as the visitor types.
  const [isSubmitted, setSubmitted] = useState(false)
  const message = state.draft
  const isOpen = !isAway(site)
  const fields = fieldsOf(site.appearance.fields, isOpen)
  const values = valuesOf(fields, saved, state.email)
  const messageError: Key | null = !message.trim()
    ? 'form.required'
    : byteLength(message.trim()) > TEXT_BYTES_MAX
      ? 'chat.too_long'
      : null
  const privacy = safeHref(site.appearance.privacy_url ?? '')
  const minutes = replyMinutes(site)

  const submit = () => {
    setSubmitted(true)
    if (messageError || fields.some(field => validateField(field, values.get(field.name)))) {
      requestAnimationFrame(() => form.current?.querySelector<HTMLElement>('[aria-invalid=true]')?.focus())
      return
    }
    // Emptying the address that the form showed deletes it.
    chat.about({ ...(state.email && values.has('email') && { email: '' }), ...factsOf(values, fields) }, true)
    if (team && team !== state.team) chat.setTeam(team)
    if (!chat.send(message.trim())) return
    chat.setForm('preChat')
    onSent()
  }

  return (
    <main class="pre-chat">
      <Header
        title={t(isOpen ? 'home.start' : 'away.title')}
        subtitle={
          isOpen ? (
            minutes ? (
              t('home.reply_time', { n: minutes })
            ) : undefined
          ) : (
            <>
              <span class="dot" />
              {t('away.label')}
            </>
          )
        }
        onBack={onBack}
        onClose={onClose}
        takesFocus
      />
      <form
        ref={form}
        noValidate
        onSubmit={event => {
          event.preventDefault()
          submit()
        }}
      >
        {!isOpen && (
          <div class="away-notice">
            <Icon path={moon} />
            <p>
              <b>{describeOpening(site.opens, t)}</b>
              {t(awayHintKey(site))}
            </p>
          </div>
        )}
        {site.canChooseTeam && (
          <TeamChoice teams={site.teams} chosen={team} onChoose={chosen => save('team', chosen)} />
        )}
        {fields.map(field => (
          <CustomField
            key={field.name}
            field={field}
            locale={locale}
            value={values.get(field.name) ?? ''}
            error={isSubmitted ? validateField(field, values.get(field.name)) : null}
            onChange={value => save(field.name, value)}
          />
        ))}
        <FormField id="message" label={t('form.message')} error={isSubmitted ? messageError : null}>
          {common => (
            <textarea
              {...common}
              rows={isOpen ? 4 : 5}
              placeholder={t('form.prompt')}
              value={message}
              onInput={event => chat.typing(event.currentTarget.value)}
            />
          )}
        </FormField>
        <div class="pre-chat-footer">
          <button type="submit" class="btn primary">
            {t(isOpen ? 'form.submit' : 'away.submit')}
          </button>
          <p class="hint">
            {t('form.hint')}{' '}
            {privacy && (
              <a href={privacy} target="_blank" rel="noopener noreferrer">
                {t('form.privacy')}
              </a>
            )}
          </p>
        </div>
      </form>
    </main>
  )
}
