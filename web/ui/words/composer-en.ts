import type { Word } from '../words.ts'

/** Texts of the console's conversation pane and of the sign-in pages. */
export const composerEn = {
  'pane.assign': 'Assign',
  'log.sent': 'Sent',

  'write.comma': ', ',
  'write.notifies': 'Notifies {names}',
  'write.no_teammate': 'No teammate matches {names}',
  'write.unfilled': '{variable} has no value for this visitor. Replace or delete it before sending.',

  'format.title': 'Formatting',
  'format.bold': 'Bold',
  'format.bullets': 'Bulleted list',
  'format.numbers': 'Numbered list',
  'format.link': 'Link',
  'format.code': 'Code',
  'format.preview': 'Preview',
  'format.empty': 'Nothing to preview yet.',

  'saved.menu': 'Save or manage canned replies',
  'saved.title': 'Personal canned replies',
  'saved.save_as': 'Save as canned reply',
  'saved.new': 'New canned reply',
  'saved.edit': 'Edit canned reply',
  'saved.edit_one': 'Edit /{name}',
  'saved.none': 'Save replies that you write often, then type / in the composer to insert one.',
  'saved.shortcut': 'Shortcut',
  'saved.text': 'Text',
  'saved.hint': 'Only you can use this reply. You can include variables such as {visitor} and {agent}.',
  'saved.fallback': 'there',
  'saved.delete': 'Delete',
  'saved.confirm_delete': 'Confirm delete',
  'saved.bad_shortcut': 'Use up to 64 letters, numbers, and - _ . for the shortcut, with no spaces.',
  'saved.taken': 'You already have a reply with this shortcut. Choose another one.',
  'saved.bad_text': 'Enter a text of up to 8,192 bytes.',
  'saved.refused': "Couldn't save this change. If you have many replies, delete some and try again.",

  'pane.due': 'Due in {time}',
  'pane.overdue': 'Overdue by {time}',
  'pane.first_response': 'SLA: first response by {time}',
  'pane.next_response': 'SLA: next response by {time}',

  'note.actions': 'Note actions',
  'note.edit': 'Edit note',
  'note.confirm': 'Delete this note permanently?',
  'note.deleted': 'This note was deleted.',
  'note.empty': 'Enter some text, or delete the note instead.',
  'note.refused': 'This note can no longer be changed.',
  'note.drop': 'Drop to attach to the private note',

  'reset.forgot': 'Forgot password?',
  'reset.title': 'Reset your password',
  'reset.name': 'Username or email',
  'reset.send': 'Send reset link',
  'reset.back': 'Back to sign in',
  'reset.sent': 'Check your email',
  'reset.sent_why':
    "If this account has an email address, we've sent it a link that is valid for one hour. If nothing arrives, ask an admin for a password link.",
  'reset.unavailable':
    "Password reset by email isn't available for this site. Check the site name, or ask an admin for a password link.",
  'reset.many': 'Too many requests. Try again in 15 minutes.',

  'own_email.label': 'Email address',
  'own_email.why': "Used to reset your password. Visitors don't see it.",
  'own_email.inactive':
    "Password reset by email isn't active. Ask an admin to check the email settings, then save the address again.",
  'own_email.password': 'Confirm with your password',
  'own_email.save': 'Save email address',
  'own_email.invalid': 'Enter a valid email address.',
} satisfies Record<string, Word>
