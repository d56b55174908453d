// What is wrong with what somebody put into a field, in words that say how to mend it.
import type { Appearance } from '../../protocol/state.ts'
import type { Key, Translator } from '../../ui/words.ts'

export type Field = NonNullable<Appearance['fields']>[number]
export type Values = Readonly<Record<string, string>>

type InputType = 'text' | 'email' | 'tel'
const KNOWN: Readonly<Record<string, { word: Key; type?: InputType; autocomplete?: string }>> = {
  name: { word: 'pre.name', autocomplete: 'name' },
  email: { word: 'pre.email', type: 'email', autocomplete: 'email' },
  phone: { word: 'pre.phone', type: 'tel', autocomplete: 'tel' },
  company: { word: 'pre.company', autocomplete: 'organization' },
}
const BYTES_MAX = 1024
/** Characters that fit whatever they are. */
export const VALUE_MAX = Math.floor(BYTES_MAX / 4)

/** What a field is called: our word for it, or the site's own. */
export function describe({ name }: Field, say: Translator): { label: string; type: InputType; autocomplete: string } {
  const known = Object.hasOwn(KNOWN, name) ? KNOWN[name] : undefined
  const own = name.replace(/[_-]+/g, ' ').trim()
  return {
    label: known ? say(known.word) : own.charAt(0).toUpperCase() + own.slice(1),
    type: known?.type ?? 'text',
    autocomplete: known?.autocomplete ?? 'off',
  }
}

/** Asked while the site is closed, whatever else it asks for: the answer needs somewhere to go. */
export const fieldsOf = (fields: readonly Field[] = [], isOpen: boolean): readonly Field[] => {
  const own = fields.filter(field => field.name !== 'message' && field.name !== 'team')
  if (isOpen) return own
  return [...['name', 'email'].filter(name => !own.some(field => field.name === name)).map(name => ({ name })), ...own]
}

export function validateField(field: Field, value = ''): Key | null {
  const text = value.trim()
  if (!text) return field.required ? 'pre.needed' : null
  if (field.name !== 'email') return null
  if (!text.includes('@')) return 'pre.no_at'
  return /^[^\s@]+@[^\s@.]+(\.[^\s@.]+)+$/.test(text) ? null : 'pre.bad_email'
}
