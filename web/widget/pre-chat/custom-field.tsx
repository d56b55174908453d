import type { FormField as Field } from '../../protocol/state.ts'
import { localized } from '../../ui/locale.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'
import { describeField, VALUE_MAX } from './fields.ts'
import { FormField } from './form-field.tsx'

interface CustomFieldProps {
  field: Field
  /** The visitor's language, which the site may have labels for even if the widget is not translated into it. */
  locale: string
  value: string
  error: Key | null
  onChange: (value: string) => void
}

/** One of the fields that the site has configured. */
export function CustomField({ field, locale, value, error, onChange }: CustomFieldProps) {
  const t = useTranslator()
  const { label, type, autocomplete } = describeField(field, t, locale)
  const input = { value, onInput: (event: Event) => onChange((event.currentTarget as HTMLInputElement).value) }
  return (
    <FormField id={`field-${encodeURIComponent(field.name)}`} label={label} isOptional={!field.required} error={error}>
      {common =>
        type === 'select' ? (
          <select {...common} {...input} dir={undefined}>
            <option value="">{t('form.select')}</option>
            {field.options?.map(option => (
              <option key={option.value} value={option.value}>
                {localized(option.label, locale) ?? option.value}
              </option>
            ))}
          </select>
        ) : type === 'textarea' ? (
          <textarea {...common} {...input} rows={3} maxLength={VALUE_MAX} />
        ) : (
          // Preact's input types need a single literal for `type`, not a union.
          <input
            {...common}
            {...input}
            type={(type === 'phone' ? 'tel' : type) as 'text'}
            autocomplete={autocomplete}
            maxLength={VALUE_MAX}
          />
        )
      }
    </FormField>
  )
}
