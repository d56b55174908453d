import type { ComponentChildren } from 'preact'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'

interface FormFieldProps {
  id: string
  label: string
  isOptional?: boolean
  fault: Key | null
  /** Draws the control, given what ties it to its label and fault. */
  children: (common: {
    id: string
    class: string
    dir: 'auto'
    'aria-invalid': boolean
    'aria-describedby': string | undefined
  }) => ComponentChildren
}

/** A field with its name above and what is wrong with it below. */
export function FormField({ id, label, isOptional, fault, children }: FormFieldProps) {
  const say = useTranslator()
  const faultId = `${id}-fault`
  return (
    <div class="field">
      <label for={id}>
        {label}
        {isOptional && <span class="quiet"> {say('pre.optional')}</span>}
      </label>
      {children({
        id,
        class: 'in',
        dir: 'auto',
        'aria-invalid': fault !== null,
        'aria-describedby': fault ? faultId : undefined,
      })}
      {fault && (
        <p id={faultId} class="hint bad">
          {say(fault)}
        </p>
      )}
    </div>
  )
}
