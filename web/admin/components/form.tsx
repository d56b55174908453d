import type { ComponentChildren, ComponentProps } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { HttpWarning } from '../../ui/http-warning.tsx'
import { useWords } from '../words.ts'

export const byteLength = (text: string) => new TextEncoder().encode(text).length

interface FieldProps {
  label: string
  hint?: ComponentChildren
  /** A validation error, shown instead of the hint. */
  error?: string | undefined
}

/** Other attributes of the input element. */
interface Attributes {
  type?: 'text' | 'number' | 'email' | 'url' | 'date' | 'time' | 'password' | 'search'
  inputMode?: 'url'
  required?: boolean
  pattern?: string
  maxLength?: number
  min?: number
  max?: number
  step?: number | 'any'
  /** The height of a multiline field, in lines. Default: 3. */
  rows?: number
  placeholder?: string
  /** The ID of a `datalist` with suggestions. */
  list?: string
  lang?: string
  autocomplete?: 'new-password'
  disabled?: boolean
  /** Turn this off for secrets, because some browsers send the text to a spell-checking service. */
  spellcheck?: boolean
  onKeyDown?: (event: KeyboardEvent) => void
  onPaste?: (event: ClipboardEvent) => void
  onDragOver?: (event: DragEvent) => void
  onDrop?: (event: DragEvent) => void
}

type TextProps = FieldProps & {
  value: string
  onText: (text: string) => void
  isMultiline?: boolean
  /** The server's limit, in bytes of UTF-8. */
  maxBytes?: number
  /** The value is a URL that receives secrets, so plain HTTP shows a warning. */
  receivesSecrets?: boolean
} & Attributes

/** A text input with a label, and a hint or an error below it. */
export function TextField(props: TextProps) {
  const {
    label,
    hint,
    error: ownError,
    value,
    onText,
    isMultiline,
    rows = 3,
    maxBytes,
    receivesSecrets,
    ...attributes
  } = props
  const t = useWords()
  // The browser accepts spaces in a required field.
  const isBlank = attributes.required && attributes.type !== 'password' && /^\s+$/.test(value)
  const isTooLong = maxBytes && byteLength(value) > maxBytes
  const error = ownError ?? (isBlank ? t('field.is_required') : isTooLong ? t('common.too_long') : undefined)
  const id = useId()
  const field = useRef<HTMLInputElement & HTMLTextAreaElement>(null)
  const hintId = error || hint ? `${id}-hint` : undefined
  // The browser does not submit a form while a field has an error.
  useLayoutEffect(() => field.current?.setCustomValidity(error ?? ''), [error])
  // A form that stores a number would refill an emptied field, and the next digits would be appended to that value.
  const [isEmptied, setEmptied] = useState(false)
  const onInput = ({ currentTarget }: { currentTarget: { value: string } }) => {
    setEmptied(attributes.type === 'number' && currentTarget.value === '')
    onText(currentTarget.value)
  }
  const shared = {
    ref: field,
    class: 'input',
    value: isEmptied ? '' : value,
    onBlur: () => setEmptied(false),
    dir: 'auto' as const,
    autocomplete: 'off' as const,
    'aria-describedby': receivesSecrets ? `${id}-http ${hintId ?? ''}` : hintId,
    'aria-invalid': error ? true : undefined,
    ...attributes,
  }
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {isMultiline ? (
        <textarea {...(shared as ComponentProps<'textarea'>)} id={id} rows={rows} onInput={onInput} />
      ) : (
        <input {...(shared as ComponentProps<'input'>)} id={id} onInput={onInput} />
      )}
      {receivesSecrets && <HttpWarning id={`${id}-http`} value={value} />}
      <Hint id={hintId} hint={hint} error={error} />
    </div>
  )
}

function Hint({ id, hint, error }: { id: string | undefined; hint: ComponentChildren; error: string | undefined }) {
  if (!id) return null
  return (
    <p class={`hint ${error ? 'error' : ''}`} id={id}>
      {error ?? hint}
    </p>
  )
}

interface SelectProps<Value extends string> extends FieldProps {
  value: Value
  options: readonly (readonly [Value, string])[]
  onPick: (value: Value) => void
  /** Shows the label to screen readers only. */
  isLabelHidden?: boolean
}

export function SelectField<Value extends string>(props: SelectProps<Value>) {
  const { label, hint, error, value, options, onPick, isLabelHidden } = props
  const id = useId()
  const hintId = error || hint ? `${id}-hint` : undefined
  const field = useRef<HTMLSelectElement>(null)
  useLayoutEffect(() => field.current?.setCustomValidity(error ?? ''), [error])
  return (
    <div class={isLabelHidden ? 'inline-field' : 'field'}>
      <label for={id} class={isLabelHidden ? 'sr-only' : ''}>
        {label}
      </label>
      <select
        ref={field}
        id={id}
        class="input"
        value={value}
        aria-describedby={hintId}
        aria-invalid={error ? true : undefined}
        onChange={event => onPick(event.currentTarget.value as Value)}
      >
        {options.map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
      <Hint id={hintId} hint={hint} error={error} />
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
    <div class="switch-row">
      <span id={id}>
        {label}
        {hint && <small class="hint">{hint}</small>}
      </span>
      <button
        type="button"
        role="switch"
        class={`switch ${isOn ? 'active' : ''}`}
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
      class={`switch ${isOn ? 'active' : ''}`}
      aria-checked={isOn}
      aria-label={label}
      onClick={() => onSwitch(!isOn)}
    />
  )
}

/** A collapsible group of fields. It expands if a field is invalid, so that the browser can show the error. */
export function Collapsible({
  title,
  isOpen,
  children,
}: {
  title: string
  isOpen?: boolean
  children: ComponentChildren
}) {
  const details = useRef<HTMLDetailsElement>(null)
  const expand = () => details.current?.setAttribute('open', '')
  useLayoutEffect(() => void (isOpen && expand()), [])
  return (
    <details ref={details} class="foldout" onInvalidCapture={expand}>
      <summary>{title}</summary>
      <div class="form-section">{children}</div>
    </details>
  )
}

interface SegmentedControlProps<Value extends string> {
  label: string
  value: Value
  options: readonly (readonly [Value, string])[]
  onPick: (value: Value) => void
}

/** A row of buttons, of which exactly one is selected. */
export function SegmentedControl<Value extends string>({
  label,
  value,
  options,
  onPick,
}: SegmentedControlProps<Value>) {
  return (
    <fieldset class="segmented">
      <legend class="sr-only">{label}</legend>
      {options.map(([key, text]) => (
        <button
          type="button"
          key={key}
          class={key === value ? 'active' : ''}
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
  /** If it is set, the form needs a selection, and shows this text without one. */
  missingText?: string
}

/** A group of checkboxes, of which any number can be selected. */
export function CheckboxGroup({ label, options, chosen, onChange, hint, missingText = '' }: CheckboxGroupProps) {
  return (
    <fieldset class="checkbox-group">
      <legend class="label">{label}</legend>
      {hint && <p class="hint">{hint}</p>}
      <div>
        {options.map(([key, text]) => (
          <label key={key}>
            <input
              type="checkbox"
              ref={box => box?.setCustomValidity(chosen.length === 0 ? missingText : '')}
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
