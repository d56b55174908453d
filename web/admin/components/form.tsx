import type { ComponentChildren, ComponentProps } from 'preact'
import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { useWords } from '../words.ts'

export const byteLength = (text: string) => new TextEncoder().encode(text).length

interface FieldProps {
  label: string
  hint?: ComponentChildren
  /** What is wrong with it; it takes the hint's place. */
  fault?: string | undefined
}

/** What an input takes besides. */
interface Attributes {
  type?: 'text' | 'number' | 'email' | 'url' | 'date' | 'time' | 'password' | 'search'
  required?: boolean
  pattern?: string
  maxLength?: number
  min?: number
  max?: number
  step?: number | 'any'
  /** Of a field with several lines. Default: 3. */
  rows?: number
  placeholder?: string
  /** The id of what is offered. */
  list?: string
  lang?: string
  autocomplete?: 'new-password'
  disabled?: boolean
  /** Some browsers send text to a service to check its spelling. */
  spellcheck?: boolean
}

type TextProps = FieldProps & {
  value: string
  onText: (text: string) => void
  /** Several lines. */
  isLong?: boolean
  /** The server's limit, in bytes of UTF-8. */
  maxBytes?: number
} & Attributes

/** A field with its label, and what is to be known about it below. */
export function TextField(props: TextProps) {
  const { label, hint, fault: ownFault, value, onText, isLong, rows = 3, maxBytes, ...more } = props
  const say = useWords()
  const fault = ownFault ?? (maxBytes && byteLength(value) > maxBytes ? say('say.too_long') : undefined)
  const id = useId()
  const field = useRef<HTMLInputElement & HTMLTextAreaElement>(null)
  const about = fault || hint ? `${id}-hint` : undefined
  // A form is not sent while a field has a fault.
  useLayoutEffect(() => field.current?.setCustomValidity(fault ?? ''), [fault])
  const shared = {
    ref: field,
    class: 'in',
    value,
    dir: 'auto' as const,
    autocomplete: 'off' as const,
    'aria-describedby': about,
    'aria-invalid': fault ? true : undefined,
    ...more,
  }
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {isLong ? (
        <textarea
          {...(shared as ComponentProps<'textarea'>)}
          id={id}
          rows={rows}
          onInput={event => onText(event.currentTarget.value)}
        />
      ) : (
        <input {...(shared as ComponentProps<'input'>)} id={id} onInput={event => onText(event.currentTarget.value)} />
      )}
      <Hint id={about} hint={hint} fault={fault} />
    </div>
  )
}

function Hint({ id, hint, fault }: { id: string | undefined; hint: ComponentChildren; fault: string | undefined }) {
  if (!id) return null
  return (
    <p class={`hint ${fault ? 'bad' : ''}`} id={id}>
      {fault ?? hint}
    </p>
  )
}

interface SelectProps<Value extends string> extends FieldProps {
  value: Value
  options: readonly (readonly [Value, string])[]
  onPick: (value: Value) => void
  /** The label is for screen readers alone. */
  isBare?: boolean
}

export function SelectField<Value extends string>(props: SelectProps<Value>) {
  const { label, hint, fault, value, options, onPick, isBare } = props
  const id = useId()
  const about = fault || hint ? `${id}-hint` : undefined
  return (
    <div class={isBare ? 'bare-field' : 'field'}>
      <label for={id} class={isBare ? 'sr' : ''}>
        {label}
      </label>
      <select
        id={id}
        class="in"
        value={value}
        aria-describedby={about}
        onChange={event => onPick(event.currentTarget.value as Value)}
      >
        {options.map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
      <Hint id={about} hint={hint} fault={fault} />
    </div>
  )
}

interface SwitchProps {
  label: string
  hint?: string
  isOn: boolean
  onSwitch: (isOn: boolean) => void
}

export function Switch({ label, hint, isOn, onSwitch }: SwitchProps) {
  const id = useId()
  return (
    <div class="opt">
      <span id={id}>
        {label}
        {hint && <small class="hint">{hint}</small>}
      </span>
      <button
        type="button"
        role="switch"
        class={`switch ${isOn ? 'on' : ''}`}
        aria-checked={isOn}
        aria-labelledby={id}
        onClick={() => onSwitch(!isOn)}
      />
    </div>
  )
}

/** A switch in a row of a list, whose label is for screen readers only. */
export function RowSwitch({ label, isOn, onSwitch }: Omit<SwitchProps, 'hint'>) {
  return (
    <button
      type="button"
      role="switch"
      class={`switch ${isOn ? 'on' : ''}`}
      aria-checked={isOn}
      aria-label={label}
      onClick={() => onSwitch(!isOn)}
    />
  )
}

/** Fields that are folded away. They unfold if one of them is invalid, so that the browser can point to it. */
export function Foldout({ title, isOpen, children }: { title: string; isOpen?: boolean; children: ComponentChildren }) {
  const details = useRef<HTMLDetailsElement>(null)
  const unfold = () => details.current?.setAttribute('open', '')
  useLayoutEffect(() => void (isOpen && unfold()), [])
  return (
    <details ref={details} class="foldout" onInvalidCapture={unfold}>
      <summary>{title}</summary>
      <div class="form-rest">{children}</div>
    </details>
  )
}

interface SegmentedControlProps<Value extends string> {
  label: string
  value: Value
  options: readonly (readonly [Value, string])[]
  onPick: (value: Value) => void
}

/** A few things of which one holds, side by side. */
export function SegmentedControl<Value extends string>({
  label,
  value,
  options,
  onPick,
}: SegmentedControlProps<Value>) {
  return (
    <fieldset class="seg">
      <legend class="sr">{label}</legend>
      {options.map(([key, text]) => (
        <button
          type="button"
          key={key}
          class={key === value ? 'on' : ''}
          aria-pressed={key === value}
          onClick={() => onPick(key)}
        >
          {text}
        </button>
      ))}
    </fieldset>
  )
}

interface CheckboxGroupProps {
  label: string
  options: readonly (readonly [string, string])[]
  chosen: readonly string[]
  onChange: (chosen: string[]) => void
  hint?: string
}

/** Any number of a few things. */
export function CheckboxGroup({ label, options, chosen, onChange, hint }: CheckboxGroupProps) {
  return (
    <fieldset class="checks">
      <legend class="label">{label}</legend>
      {hint && <p class="hint">{hint}</p>}
      <div>
        {options.map(([key, text]) => (
          <label key={key}>
            <input
              type="checkbox"
              checked={chosen.includes(key)}
              onChange={event =>
                onChange(event.currentTarget.checked ? [...chosen, key] : chosen.filter(each => each !== key))
              }
            />
            <span dir="auto">{text}</span>
          </label>
        ))}
      </div>
    </fieldset>
  )
}
