import type { Word } from '../words.ts'

/** Texts of the picker for WhatsApp templates. */
export const templatesEn = {
  'picker.title': 'Send a WhatsApp template',
  'picker.send': 'Send',
  'picker.phone': 'Phone number with country code',
  'picker.from': 'Channel',
  'picker.template': 'Template',
  'picker.unsupported': '{name}: not supported',
  'picker.value': 'Value for {name}',
  'picker.link': 'Public URL of the file for {name}',
  'picker.preview': 'Preview',
  'picker.loading': 'Loading templates…',
  'picker.none': 'There is no approved template that can be sent. Create one in WhatsApp Manager.',
  'picker.hint': 'Write only to people who have agreed to it. Meta charges for templates.',
} satisfies Record<string, Word>
