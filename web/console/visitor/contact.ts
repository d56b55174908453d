// The contact details that every customer can have.

export const CONTACT_FIELDS = ['name', 'email', 'phone'] as const
export type ContactName = (typeof CONTACT_FIELDS)[number]

export const INPUT_MODES = { name: 'text', email: 'email', phone: 'tel' } as const
export const VALUE_BYTES_MAX = 256

/** Input methods produce full-width characters, which are not valid in an email address or a phone number. */
export function normalizeContact(field: string, text: string): string {
  // NFKC keeps the ideographic full stop, which Chinese input methods type for a dot.
  if (field === 'email') return text.normalize('NFKC').replaceAll('。', '.').trim()
  return (field === 'phone' ? text.normalize('NFKC') : text).trim()
}
