// The fields of the form before the first message: their labels, types and validation.
import type { Facts, FormField as Field, FormValues } from '../../protocol/state.ts'
import { localized } from '../../ui/locale.ts'
import type { Key, Translator } from '../../ui/words.ts'

/** The form's values, by field name. */
export type Values = ReadonlyMap<string, string>

const KNOWN = new Map<string, { textKey: Key; type?: Field['type']; autocomplete: string }>([
  ['name', { textKey: 'form.name', autocomplete: 'name' }],
  ['email', { textKey: 'form.email', type: 'email', autocomplete: 'email' }],
  ['phone', { textKey: 'form.phone', type: 'phone', autocomplete: 'tel' }],
  ['company', { textKey: 'form.company', autocomplete: 'organization' }],
])
const PHONE_DIGITS_MIN = 5
const BYTES_MAX = 1024
/** This many characters always fit the byte limit, because a character has at most four bytes. */
export const VALUE_MAX = Math.floor(BYTES_MAX / 4)

const typeOf = ({ name, type }: Field) => type ?? KNOWN.get(name)?.type ?? 'text'

/** Uses the site's label, or else the widget's text for a known field, or else the field's name. */
export function describeField(field: Field, t: Translator, locale = t.locale) {
  const known = KNOWN.get(field.name)
  const name = field.name.replace(/[_-]+/g, ' ').trim()
  return {
    label: localized(field.label, locale) ?? (known ? t(known.textKey) : name.charAt(0).toUpperCase() + name.slice(1)),
    type: typeOf(field),
    autocomplete: known?.autocomplete ?? 'off',
  }
}

/** Replaces the full-width characters of Chinese input methods. NFKC keeps the full stop that they type for a dot. */
export const normalizeEmail = (text: string) => text.normalize('NFKC').replace(/。/g, '.').trim()

/** Facts are single lines, so line breaks and tabs become spaces. */
export const factsOf = (values: Values, fields: readonly Field[] = []): Facts =>
  Object.fromEntries(
    Array.from(values, ([name, value]) => [
      name,
      fields.some(field => field.name === name && typeOf(field) === 'email')
        ? normalizeEmail(value)
        : value.replace(/\s+/g, ' ').trim(),
    ]).filter(([, value]) => value),
  )

/** Returns the form's fields. A closed site always includes name and email, so that the reply can reach the visitor. */
export const fieldsOf = (fields: readonly Field[] = [], isOpen: boolean): readonly Field[] => {
  const own = fields.filter(field => field.name !== 'message' && field.name !== 'team')
  if (isOpen) return own
  return [...['name', 'email'].filter(name => !own.some(field => field.name === name)).map(name => ({ name })), ...own]
}

/** The known address, and what the visitor has entered. A saved value is ignored if the form no longer has its field. */
export const valuesOf = (fields: readonly Field[], saved: FormValues, email: string | undefined): Values =>
  new Map([
    ...Object.entries(email ? { email } : {}),
    ...Object.entries(saved).filter(([name]) => fields.some(field => field.name === name)),
  ])

export function validateField(field: Field, value = ''): Key | null {
  const text = value.trim()
  if (!text) return field.required ? 'form.required' : null
  const type = typeOf(field)
  // Phone numbers are written in too many ways for a stricter check.
  if (type === 'phone') return (text.match(/\p{Nd}/gu)?.length ?? 0) < PHONE_DIGITS_MIN ? 'form.invalid_phone' : null
  if (type !== 'email') return null
  return /^[^\s@]+@[^\s@.]+(\.[^\s@.]+)+$/.test(normalizeEmail(text)) ? null : 'form.invalid_email'
}
