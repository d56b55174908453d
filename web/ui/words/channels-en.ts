import type { Word } from '../words.ts'

/** Texts of conversations on messaging platforms. */
export const channelsEn = {
  'window.left': { one: '1 message left', other: '{n} messages left' },
  'window.left_until': { one: '1 message left, until {time}', other: '{n} messages left, until {time}' },
  'window.until': 'You can reply until {time}',
  'window.closed': 'The reply window has closed. You can reply when the visitor writes again. Notes still work.',
  'window.used': 'No messages left. You can reply when the visitor writes again. Notes still work.',
  'window.split': 'This text is too long for one message and will be split.',
  'window.too_long': 'This text needs more messages than are left. Shorten it before sending.',
  'delivery.failed': 'Not delivered.',
  'delivery.resend': 'Resend',
  'delivery.resend_failed': "Couldn't resend this message.",
  'delivery.window_closed': 'The reply window had closed.',
  'delivery.quota_used': "The platform's message limit was reached.",
  'delivery.unreachable': "The visitor blocked this account or can't be reached.",
  'delivery.unsupported': "The platform doesn't accept this content.",
  'delivery.account_off': 'The channel was turned off or deleted.',
  'delivery.expired': 'Sending failed for a whole day.',
  'delivery.other': 'The platform reported an error.',
} satisfies Record<string, Word>
