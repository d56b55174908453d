import type { Word } from '../words.ts'

/** Texts of the admin page for end-to-end encryption. */
export const adminEncryptionEn = {
  'crypt.title': 'End-to-end encryption',
  'crypt.about':
    'Only the visitor and the devices that you approve can read messages, notes and files. The server and its backups store them encrypted.',
  'crypt.only_owners': 'Only owners can manage encryption.',
  'crypt.unsupported': "You can't manage keys in this browser. This page needs HTTPS, and doesn't support SM keys.",
  'crypt.set_up': 'Set up encryption',
  'crypt.code': 'Recovery code',
  'crypt.code_why':
    'Print this code or save it in a password manager. You need it to manage encryption in another browser. Anyone who has it and a copy of your data can read every conversation.',
  'crypt.code_lost':
    'The code is shown only once. If you lose it and all approved devices, nobody can recover the conversations.',
  'crypt.code_saved': 'I have saved the recovery code',
  'crypt.code_wrong': "This is not the site's recovery code.",
  'crypt.download': 'Download',
  'crypt.create': 'Create keys',
  'crypt.locked': 'Enter the recovery code to approve devices and create site keys in this browser.',
  'crypt.unlock': 'Enter recovery code',
  'crypt.unlock_go': 'Unlock',
  'crypt.lock': 'Lock key management',
  'crypt.lock_why': 'You will need the recovery code to approve devices or create site keys in this browser.',
  'crypt.changed':
    "The server's signing key differs from the one in this browser. Unless an owner reset the keys, the server may be compromised.",
  'crypt.on': 'Encrypt new conversations',
  'crypt.on_why': "Approve your agents' devices first, or they can't reply.",
  'crypt.off_ask': 'Turn off encryption?',
  'crypt.off_why':
    'The chat stops on pages and links that still have the fingerprint, so remove it first. Encrypted conversations stay encrypted.',
  'crypt.off': 'Turn off',
  'crypt.fingerprint': 'Site fingerprint',
  'crypt.fingerprint_why':
    'Update the install code on your website. It now includes this fingerprint, so the widget stops if the server swaps the key.',
  'crypt.install': 'Get the install code',
  'crypt.devices': 'Devices',
  'crypt.devices_why': 'Agents request access in the console, once for each browser.',
  'crypt.this': 'This browser',
  'crypt.add_this': 'Approve this browser',
  'crypt.approved': 'Approved',
  'crypt.waiting': 'Waiting for approval',
  'crypt.approve': 'Approve',
  'crypt.approve_one': 'Approve {name}',
  'crypt.approve_why':
    'Ask the agent for the fingerprint in their console, in person or by phone. An approved device can decrypt all conversations, including past ones.',
  'crypt.device_fingerprint': 'Device fingerprint',
  'crypt.mismatch': "The fingerprint doesn't match this device. Check it with the agent.",
  'crypt.remove_why':
    'A device keeps the keys that it already has. If it was approved, create a new site key afterward.',
  'crypt.key': 'Site key {n}',
  'crypt.key_why':
    'Create a new key when a device is lost or an agent leaves. The fingerprint and the recovery code stay the same.',
  'crypt.rotate': 'New site key',
  'crypt.rotate_needed': 'A removed device has the current site key. Create a new one to protect new conversations.',
  'crypt.rotate_why': 'Devices that get the new key',
  'crypt.rotate_hint': "Clear any device that you have removed or don't recognize.",
  'crypt.reset': 'Delete all keys',
  'crypt.reset_why': "All encrypted conversations become unreadable, even with the recovery code. You can't undo this.",
  'crypt.stops': 'What stops working',
  'crypt.stops_1': 'Search, bots, agent assist, blocked words and message filters',
  'crypt.stops_2': 'Message text in list previews, push notifications, emails, exports and webhooks',
  'crypt.stops_3': 'Replies from macros, plug-ins, the API and email',
  'crypt.stops_4': 'Editing messages, rating comments and live typing previews',
  'crypt.stops_5': 'Image previews and file checks. Files are downloads, and photos keep their location data.',
  'crypt.stops_6': "A visitor's history on another device, or after their browser data is cleared",
  'crypt.risks': 'What this does not protect against',
  'crypt.risks_1':
    'A compromised server can send changed scripts and read everything. Only apps, and pages that you host separately, are safe from this.',
  'crypt.risks_2': 'The server sees who wrote, when and how much. It can drop messages or pose as a visitor.',
  'crypt.risks_3':
    'Names, form fields, labels, attributes, invitations, earlier conversations and other channels are not encrypted.',
  'crypt.risks_4': 'A stolen device or recovery code can decrypt past conversations.',
  'crypt.risks_5': 'The protocol and its code have had no outside audit.',
} satisfies Record<string, Word>
