import type { Word } from '../words.ts'

/** Texts of the visitor panel, which the customer pages also use. */
export const visitorEn = {
  'contact.name': 'Name',
  'contact.email': 'Email',
  'contact.phone': 'Phone',
  'contact.edit_name': 'Edit name',
  'contact.edit_email': 'Edit email',
  'contact.edit_phone': 'Edit phone',
  'contact.add_email': 'Add email',
  'contact.add_phone': 'Add phone',
  'contact.required': 'Enter an email address or a phone number.',
  'contact.invalid_name': 'Enter a shorter name, on one line.',
  'contact.invalid_phone': 'Enter a valid phone number, such as +1 202 555 0147.',
  'contact.verified_email': "Only a supervisor can change a verified customer's email address.",
  'contact.view_customer': 'View customer',
  'contact.user_id': 'User ID',
  'contact.time_zone': 'Time zone',
  'contact.forbidden': "Your role doesn't allow this.",
  'contact.failed': 'The request was rejected:',
  'contact.linking': 'Customers are still being linked after an upgrade or a restore. Try again in a few minutes.',

  'block.submit': 'Block',
  'block.unblock': 'Unblock',
  'block.confirm': 'Block {name}?',
  'block.warning': "They won't be able to send messages or files on any channel. You can unblock them at any time.",
  'block.duration': 'Duration',
  'block.days': { one: '1 day', other: '{n} days' },
  'block.forever': 'Until unblocked',
  'block.blocked': 'Blocked',
  'block.until': 'Blocked until {time}',
} satisfies Record<string, Word>
