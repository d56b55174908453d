import { useRef, useState } from 'preact/hooks'
import { type ChatActions, TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import type { ChatState } from '../../protocol/state.ts'
import { moon } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { byteLength } from '../../ui/sizes.ts'
import { safeHref } from '../../ui/text.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'
import { Header } from '../header.tsx'
import { describeOpening } from '../opening.ts'
import { describe, fieldsOf, VALUE_MAX, type Values, validateField } from './fields.ts'
import { FormField } from './form-field.tsx'
import './pre-chat.css'

interface PreChatFormProps {
  state: ChatState
  chat: ChatActions
  onBack: () => void
  onClose: () => void
  onSent: (email: string) => void
}

/** What the site asks for before the first message, which is one of the fields; and the form while the site is closed. */
export function PreChatForm({ state, chat, onBack, onClose, onSent }: PreChatFormProps) {
  const say = useTranslator()
  const { site } = state
  const form = useRef<HTMLFormElement>(null)
  const [values, setValues] = useState<Values>({})
  const [team, setTeam] = useState<string | null>(null)
  // Faults are told after the first try, then while they are mended.
  const [isTried, setTried] = useState(false)
  const message = state.draft
  const fields = fieldsOf(site.appearance.fields, site.isOpen)
  const messageFault: Key | null = !message.trim()
    ? 'pre.needed'
    : byteLength(message.trim()) > TEXT_BYTES_MAX
      ? 'talk.too_long'
      : null
  const privacy = safeHref(site.appearance.privacy_url ?? '')
  const minutes = site.replyMinutes && Math.max(1, Math.round(site.replyMinutes))

  const submit = () => {
    setTried(true)
    if (messageFault || fields.some(field => validateField(field, values[field.name]))) {
      requestAnimationFrame(() => form.current?.querySelector<HTMLElement>('[aria-invalid=true]')?.focus())
      return
    }
    const facts = Object.fromEntries(
      Object.entries(values).flatMap(([name, value]) => (value.trim() ? [[name, value.trim()]] : [])),
    )
    if (Object.keys(facts).length > 0) chat.about(facts)
    if (team) chat.setTeam(team)
    if (chat.send(message.trim())) onSent(facts.email ?? '')
  }

  return (
    <main class="write">
      <Header
        title={say(site.isOpen ? 'home.start' : 'shut.title')}
        below={
          site.isOpen ? (
            minutes ? (
              say('home.pace', { n: minutes })
            ) : undefined
          ) : (
            <>
              <span class="dot" />
              {say('shut.closed')}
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
        {!site.isOpen && (
          <div class="closed">
            <Icon path={moon} />
            <p>
              <b>{describeOpening(site.opens, say)}</b>
              {say('shut.how')}
            </p>
          </div>
        )}
        {site.teams.length > 1 && (
          <fieldset class="field">
            <legend class="label">{say('pre.about')}</legend>
            <div class="picks">
              {site.teams.map(each => (
                <label key={each.team} class={each.team === team ? 'on' : ''}>
                  <input type="radio" name="team" checked={each.team === team} onChange={() => setTeam(each.team)} />
                  {each.name}
                </label>
              ))}
            </div>
          </fieldset>
        )}
        {fields.map(field => {
          const { label, type, autocomplete } = describe(field, say)
          return (
            <FormField
              key={field.name}
              id={`field-${field.name}`}
              label={label}
              isOptional={!field.required}
              fault={isTried ? validateField(field, values[field.name]) : null}
            >
              {common => (
                <input
                  {...common}
                  // Preact's types tell inputs apart by one literal, not by three.
                  type={type as 'text'}
                  autocomplete={autocomplete}
                  maxLength={VALUE_MAX}
                  value={values[field.name] ?? ''}
                  onInput={event => setValues({ ...values, [field.name]: event.currentTarget.value })}
                />
              )}
            </FormField>
          )
        })}
        <FormField id="message" label={say('pre.message')} fault={isTried ? messageFault : null}>
          {common => (
            <textarea
              {...common}
              rows={site.isOpen ? 4 : 5}
              placeholder={say('pre.ask')}
              value={message}
              onInput={event => chat.typing(event.currentTarget.value)}
            />
          )}
        </FormField>
        <div class="write-foot">
          <button type="submit" class="btn main">
            {say(site.isOpen ? 'pre.go' : 'shut.go')}
          </button>
          <p class="hint">
            {say('pre.why')}{' '}
            {privacy && (
              <a href={privacy} target="_blank" rel="noopener noreferrer">
                {say('pre.privacy')}
              </a>
            )}
          </p>
        </div>
      </form>
    </main>
  )
}
