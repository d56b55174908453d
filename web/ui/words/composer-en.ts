import type { Word } from '../words.ts'

/** Texts of the console's conversation pane and of the sign-in pages. */
export const composerEn = {
  'conversation_header.assign': 'Assign',
  'chat.sent': 'Sent',

  'composer.list_separator': ', ',
  'composer.notifies': 'Notifies {names}',
  'composer.no_teammate': 'No teammate matches {names}',
  'composer.missing_variable': '{variable} has no value for this visitor. Replace or delete it before sending.',

  'format.title': 'Formatting',
  'format.bold': 'Bold',
  'format.bullets': 'Bulleted list',
  'format.numbers': 'Numbered list',
  'format.link': 'Link',
  'format.code': 'Code',
  'format.preview': 'Preview',
  'format.empty': 'Nothing to preview yet.',

  'personal_reply.menu': 'Save or manage canned replies',
  'personal_reply.title': 'Personal canned replies',
  'personal_reply.save_as': 'Save as canned reply',
  'personal_reply.new': 'New canned reply',
  'personal_reply.edit': 'Edit canned reply',
  'personal_reply.edit_named': 'Edit /{name}',
  'personal_reply.empty': 'Save replies that you write often, then type / in the composer to insert one.',
  'personal_reply.shortcut': 'Shortcut',
  'personal_reply.text': 'Text',
  'personal_reply.hint':
    'Only you can use this reply. You can include variables such as {visitor}, {agent} and {ticket}.',
  'personal_reply.name_fallback': 'there',
  'personal_reply.delete': 'Delete',
  'personal_reply.confirm_delete': 'Confirm delete',
  'personal_reply.invalid_shortcut': 'Use up to 64 letters, numbers, and - _ . for the shortcut, with no spaces.',
  'personal_reply.shortcut_taken': 'You already have a reply with this shortcut. Choose another one.',
  'personal_reply.invalid_text': 'Enter a text of up to 8,192 bytes.',
  'personal_reply.save_failed': "Couldn't save this change. If you have many replies, delete some and try again.",

  'conversation_header.due': 'Due in {time}',
  'conversation_header.deadline': 'Reply due {time}',
  'conversation_header.overdue': 'Overdue by {time}',
  'conversation_header.first_response': 'SLA: first response by {time}',
  'conversation_header.next_response': 'SLA: next response by {time}',

  'note.actions': 'Note actions',
  'note.edit': 'Edit note',
  'note.delete_confirm': 'Delete this note permanently?',
  'note.deleted': 'This note was deleted.',
  'note.empty': 'Enter some text, or delete the note instead.',
  'note.not_editable': 'This note can no longer be changed.',
  'note.drop_files': 'Drop to attach to the private note',

  'password_reset.forgot': 'Forgot password?',
  'password_reset.title': 'Reset your password',
  'password_reset.username': 'Username or email',
  'password_reset.send': 'Send reset link',
  'password_reset.back': 'Back to sign in',
  'password_reset.sent': 'Check your email',
  'password_reset.sent_description':
    "If this account has an email address, we've sent it a link that is valid for one hour. If nothing arrives, ask an admin for a password link.",
  'password_reset.unavailable':
    "Password reset by email isn't available for this site. Check the site name, or ask an admin for a password link.",
  'password_reset.rate_limited': 'Too many requests. Try again in 15 minutes.',

  'profile_email.label': 'Email address',
  'profile_email.hint': "Used to reset your password. Visitors don't see it.",
  'profile_email.inactive':
    "Password reset by email isn't active. Ask an admin to check the email settings, then save the address again.",
  'profile_email.password': 'Confirm with your password',
  'profile_email.save': 'Save email address',
  'profile_email.invalid': 'Enter a valid email address.',
} satisfies Record<string, Word>
