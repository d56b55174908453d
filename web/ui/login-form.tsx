import { type ComponentChildren, Fragment } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { desk } from './icons.ts'
import './login.css'

export interface LoginField {
  name: string
  label: string
  autocomplete: 'organization' | 'name' | 'username' | 'current-password' | 'new-password' | 'one-time-code'
  hint?: ComponentChildren
  value?: string
  hasFocus?: boolean
  onText?: (text: string) => void
}

export interface LoginError {
  text: string
  /** The names of the fields to mark as invalid. */
  fields?: readonly string[]
}

interface LoginFormProps {
  title: string
  fields: readonly LoginField[]
  /** Null hides the submit button. */
  submitLabel: string | null
  onSubmit: (values: Readonly<Record<string, string>>) => Promise<void>
  /** Explains why `onSubmit` was rejected. */
  explain: (error: unknown, values: Readonly<Record<string, string>>) => LoginError | Promise<LoginError>
  /** Other ways to sign in, shown below the submit button. */
  alternatives?: ComponentChildren
  /** A secondary action below the submit button. */
  link?: { label: string; onClick: (values: Readonly<Record<string, string>>) => void }
  /** Shown between the title and the fields. */
  children?: ComponentChildren
}

/** A full-page form for signing in, choosing a password, or setting up a cluster. */
export function LoginForm(props: LoginFormProps) {
  const { title, fields, submitLabel, onSubmit, explain, alternatives, link, children } = props
  const [error, setError] = useState<LoginError | null>(null)
  const [isSubmitting, setSubmitting] = useState(false)
  const button = useRef<HTMLButtonElement>(null)
  useLayoutEffect(() => {
    // A child may have taken the focus already.
    if (fields.length === 0 && !button.current?.form?.contains(document.activeElement)) button.current?.focus()
  }, [])
  const submit = async (form: HTMLFormElement) => {
    const values = valuesOf(form)
    setSubmitting(true)
    setError(null)
    try {
      await onSubmit(values)
    } catch (cause) {
      setError(await explain(cause, values))
      setSubmitting(false)
    }
  }
  // An error is shown below the last field that it concerns.
  const errorField = fields.filter(({ name }) => error?.fields?.includes(name)).at(-1)
  const message = (
    <p class="hint error" id="login-error" role="alert">
      {error?.text}
    </p>
  )
  return (
    <main class="login">
      <form
        onSubmit={event => {
          event.preventDefault()
          if (!isSubmitting) void submit(event.currentTarget)
        }}
      >
        <Icon path={desk} />
        <h1>{title}</h1>
        {children}
        {fields.map(field => (
          <Fragment key={field.name}>
            <Field {...field} isInvalid={error?.fields?.includes(field.name) ?? false} />
            {field === errorField && message}
          </Fragment>
        ))}
        {!errorField && message}
        {submitLabel && (
          <button ref={button} type="submit" class="btn primary" aria-disabled={isSubmitting}>
            {submitLabel}
          </button>
        )}
        {alternatives}
        {link && (
          <button type="button" class="btn ghost" onClick={event => link.onClick(valuesOf(event.currentTarget.form))}>
            {link.label}
          </button>
        )}
      </form>
    </main>
  )
}

const valuesOf = (form: HTMLFormElement | null) =>
  Object.fromEntries(new FormData(form ?? undefined)) as Record<string, string>

function Field({
  name,
  label,
  autocomplete,
  hint,
  value = '',
  hasFocus,
  onText,
  isInvalid,
}: LoginField & { isInvalid: boolean }) {
  const id = `login-${name}`
  const input = useRef<HTMLInputElement>(null)
  useLayoutEffect(() => {
    if (hasFocus) input.current?.focus()
  }, [])
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        ref={input}
        id={id}
        class="input"
        name={name}
        {...(autocomplete.endsWith('password') ? { type: 'password' } : { type: 'text' })}
        autocomplete={autocomplete}
        autocapitalize="none"
        spellcheck={false}
        dir="auto"
        minLength={autocomplete === 'new-password' ? 8 : 1}
        required
        defaultValue={value}
        onInput={event => onText?.(event.currentTarget.value)}
        aria-invalid={isInvalid}
        aria-describedby={hint ? `login-error ${id}-hint` : 'login-error'}
      />
      {hint && (
        <p class="hint" id={`${id}-hint`}>
          {hint}
        </p>
      )}
    </div>
  )
}
