import type { ComponentProps } from 'preact'
import { useId } from 'preact/hooks'
import { HttpWarning } from '../../ui/http-warning.tsx'

interface FieldProps {
  label: string
  hint?: string
}

interface SelectProps<Value extends string> extends FieldProps {
  value: Value
  options: readonly (readonly [Value, string])[]
  onPick: (value: Value) => void
}

export function SelectField<Value extends string>({ label, hint, value, options, onPick }: SelectProps<Value>) {
  const id = useId()
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        class="input"
        value={value}
        aria-describedby={hint && `${id}-hint`}
        onChange={event => onPick(event.currentTarget.value as Value)}
      >
        {options.map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
      <Hint id={id} hint={hint} />
    </div>
  )
}

/** Other attributes of the input element. */
interface Attributes {
  type?: 'text' | 'number'
  required?: boolean
  pattern?: string
  maxLength?: number
  min?: number
  max?: number
  step?: number
  placeholder?: string
  /** The ID of a `datalist` with suggestions. */
  list?: string
}

type TextProps = FieldProps & {
  value: string
  onText: (text: string) => void
  /** The value is a URL that receives secrets, so plain HTTP shows a warning. */
  receivesSecrets?: boolean
} & Attributes

export function TextField({ label, hint, value, onText, receivesSecrets, ...attributes }: TextProps) {
  const id = useId()
  const hintId = hint && `${id}-hint`
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        {...(attributes as ComponentProps<'input'>)}
        id={id}
        class="input"
        value={value}
        autocomplete="off"
        spellcheck={false}
        aria-describedby={receivesSecrets ? `${id}-http ${hintId ?? ''}` : hintId}
        onInput={event => onText(event.currentTarget.value)}
      />
      {receivesSecrets && <HttpWarning id={`${id}-http`} value={value} />}
      <Hint id={id} hint={hint} />
    </div>
  )
}

function Hint({ id, hint }: { id: string; hint: string | undefined }) {
  if (!hint) return null
  return (
    <p class="hint" id={`${id}-hint`}>
      {hint}
    </p>
  )
}
