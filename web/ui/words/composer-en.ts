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
} satisfies Record<string, Word>
