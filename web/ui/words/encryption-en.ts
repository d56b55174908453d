import type { Word } from '../words.ts'

/** The console's texts for end-to-end encryption. */
export const encryptionEn = {
  'device.unregistered': "This browser needs an owner's approval to read encrypted conversations.",
  'device.request': 'Request access',
  'device.waiting':
    'Waiting for approval. Give this fingerprint to an owner in person or by phone, not through Everdesk.',
  'device.changed':
    "The site's fingerprint has changed. Request access again only if an owner confirms that they reset the keys.",
  'device.unsupported':
    "This browser can't read encrypted conversations. The console needs HTTPS, and doesn't support SM keys.",
  'device.too_many': 'You have too many devices. Ask an owner to remove one.',
  'device.locked': 'This conversation is encrypted. You can read and reply after an owner approves this browser.',
  'device.visitor_changed':
    "The visitor's encryption key has changed. This may be their second device, or someone else. Accept the key to reply, and check who they are.",
  'device.accept': 'Accept new key',
  'device.invitation': 'Your message will be sent as an invitation, which is not encrypted.',
  'device.no_visitor_key': "This conversation is encrypted. You can reply after the visitor's next message.",
} satisfies Record<string, Word>
