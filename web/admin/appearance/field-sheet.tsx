import { useState } from 'preact/hooks'
import { byteLength, Collapsible, SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useWords } from '../words.ts'
import { type FormField, filledTexts, languageName } from './settings.ts'

const TYPES = ['text', 'textarea', 'select', 'phone', 'email'] as const
const OPTIONS_MAX = 50
const LABEL_BYTES_MAX = 200
/** These names are reserved for values that the widget or the server sets. */
const RESERVED_NAME = /^(page|language|timezone|country|channel|attribute\..*)$/

interface Props {
  /** Null for a new field. */
  field: FormField | null
  language: string
  takenNames: readonly string[]
  onDone: (field: FormField) => void
  onClose: () => void
}

/** Edits a custom field of the pre-chat form. The change is saved when the appearance is published. */
export function FieldSheet({ field, language, takenNames, onDone, onClose }: Props) {
  const t = useWords()
  const [initial] = useState(() => ({
    /** Null until the user enters one. */
    name: field?.name ?? null,
    label: field?.label?.[language] ?? '',
    type: field?.type ?? 'text',
    required: field?.required ?? false,
    options: (field?.options ?? []).map(({ value }) => value).join('\n'),
    translations: new Map(field?.options?.map(({ value, label }) => [value, label?.[language] ?? ''])),
  }))
  const [draft, setDraft] = useState(initial)
  const change = (part: Partial<typeof draft>) => setDraft({ ...draft, ...part })
  const { label, type, required, translations } = draft
  // The customer list takes phone numbers from the field with this name.
  const name = draft.name ?? (type === 'phone' && !takenNames.includes('phone') ? 'phone' : label)
  const isTaken = takenNames.includes(name.trim()) || RESERVED_NAME.test(name.trim())
  const values = [...new Set(draft.options.split('\n').map(line => line.trim()))].filter(Boolean)
  const hasValidOptions = values.length <= OPTIONS_MAX && values.every(value => byteLength(value) <= LABEL_BYTES_MAX)
  const inLanguage = { language: languageName(language, t.locale) }
  const save = async () => {
    const options = values.map(value => {
      const savedLabels = field?.options?.find(option => option.value === value)?.label
      return { value, label: filledTexts({ ...savedLabels, [language]: translations.get(value) ?? '' }) }
    })
    const labels = filledTexts({ ...field?.label, [language]: label })
    onDone({ name: name.trim(), label: labels, type, required, ...(type === 'select' && { options }) })
  }
  return (
    <Sheet
      title={t(field ? 'field.edit' : 'field.add')}
      submitLabel={t('action.done')}
      save={save}
      isChanged={draft !== initial}
      onClose={onClose}
    >
      <TextField
        label={t('appearance.label', inLanguage)}
        hint={t('field.label_hint')}
        required={!field}
        maxBytes={LABEL_BYTES_MAX}
        lang={language}
        value={label}
        onText={text => change({ label: text })}
      />
      <SelectField
        label={t('attribute.type')}
        value={type}
        options={TYPES.map(each => [each, t(`field.type_${each}`)] as const)}
        onPick={next => change({ type: next })}
      />
      {type === 'select' && (
        <TextField
          label={t('attribute.options')}
          error={hasValidOptions ? undefined : t('field.invalid_options', { n: OPTIONS_MAX })}
          isMultiline
          required
          value={draft.options}
          onText={options => change({ options })}
        />
      )}
      <TextField
        label={t('fact.other_name')}
        hint={t('field.name_hint')}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxBytes={64}
        value={name}
        onText={text => change({ name: text })}
      />
      <Switch label={t('field.is_required')} isOn={required} onSwitch={isOn => change({ required: isOn })} />
      {type === 'select' && hasValidOptions && values.length > 0 && (
        <Collapsible title={t('field.translate', inLanguage)}>
          {values.map(value => (
            <TextField
              key={value}
              label={value}
              placeholder={value}
              maxBytes={LABEL_BYTES_MAX}
              lang={language}
              value={translations.get(value) ?? ''}
              onText={text => change({ translations: new Map(translations).set(value, text) })}
            />
          ))}
        </Collapsible>
      )}
    </Sheet>
  )
}
