import type { Word } from '../words.ts'

/** Texts of conversations on messaging platforms. */
export const channelsEn = {
  'reply_window.messages_left': { one: '1 message left', other: '{n} messages left' },
  'reply_window.messages_left_until': { one: '1 message left, until {time}', other: '{n} messages left, until {time}' },
  'reply_window.to': 'To: {address}',
  'reply_window.other_address':
    'Replies still go to {address}. To use the edited address, click New email in Customers.',
  'reply_window.subject': 'Subject: {subject}',
  'reply_window.until': 'You can reply until {time}',
  'reply_window.closed': 'The reply window has closed. You can reply when the visitor writes again. Notes still work.',
  'reply_window.used': 'No messages left. You can reply when the visitor writes again. Notes still work.',
  'reply_window.split': 'This text is too long for one message and will be split.',
  'reply_window.too_long': 'This text needs more messages than are left. Shorten it before sending.',
  'template.choose': 'Choose a template',
  'template.send': 'Send follow-up template',
  'template.sent': 'The template can be sent once a day. See the conversation for its status.',
  'template.missing': 'This channel has no template. Ask an admin to add one in Channels.',
  'template.failed': "Couldn't send the template. Try again.",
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
