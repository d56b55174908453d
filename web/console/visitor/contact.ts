// The contact details that every customer can have.

export const CONTACT_FIELDS = ['name', 'email', 'phone'] as const
export type ContactName = (typeof CONTACT_FIELDS)[number]

export const INPUT_MODES = { name: 'text', email: 'email', phone: 'tel' } as const
export const VALUE_BYTES_MAX = 256

/** Input methods produce full-width characters, which are not valid in an email address or a phone number. */
export const normalizeContact = (field: string, text: string) =>
  (field === 'email' || field === 'phone' ? text.normalize('NFKC') : text).trim()
