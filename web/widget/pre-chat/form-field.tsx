import type { ComponentChildren } from 'preact'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'

interface FormFieldProps {
  id: string
  label: string
  isOptional?: boolean
  error: Key | null
  /** Renders the control, given the attributes that link it to its label and error. */
  children: (common: {
    id: string
    class: string
    dir: 'auto'
    'aria-invalid': boolean
    'aria-describedby': string | undefined
  }) => ComponentChildren
}

/** A form control with its label above and its validation error below. */
export function FormField({ id, label, isOptional, error, children }: FormFieldProps) {
  const t = useTranslator()
  const errorId = `${id}-fault`
  return (
    <div class="field">
      <label for={id}>
        {label}
        {isOptional && <span class="muted"> {t('form.optional')}</span>}
      </label>
      {children({
        id,
        class: 'input',
        dir: 'auto',
        'aria-invalid': error !== null,
        'aria-describedby': error ? errorId : undefined,
      })}
      {error && (
        <p id={errorId} class="hint error">
          {t(error)}
        </p>
      )}
    </div>
  )
}
