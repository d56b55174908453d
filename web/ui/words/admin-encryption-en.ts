import type { Word } from '../words.ts'

/** Texts of the admin page for end-to-end encryption. */
export const adminEncryptionEn = {
  'encryption.description':
    'Only the visitor and the devices that you approve can read messages, notes and files. The server and its backups store them encrypted.',
  'encryption.only_owners': 'Only owners can manage encryption.',
  'encryption.unsupported':
    "You can't manage keys in this browser. This page needs HTTPS, and doesn't support SM keys.",
  'encryption.set_up': 'Set up encryption',
  'encryption.recovery_code': 'Recovery code',
  'encryption.recovery_code_hint':
    'Print this code or save it in a password manager. You need it to manage encryption in another browser. Anyone who has it and a copy of your data can read every conversation.',
  'encryption.code_lost':
    'The code is shown only once. If you lose it and all approved devices, nobody can recover the conversations.',
  'encryption.code_saved': 'I have saved the recovery code',
  'encryption.code_wrong': "This is not the site's recovery code.",
  'encryption.download': 'Download',
  'encryption.create': 'Create keys',
  'encryption.locked': 'Enter the recovery code to approve devices and create site keys in this browser.',
  'encryption.unlock': 'Enter recovery code',
  'encryption.unlock_submit': 'Unlock',
  'encryption.lock': 'Lock key management',
  'encryption.lock_warning': 'You will need the recovery code to approve devices or create site keys in this browser.',
  'encryption.key_changed':
    "The server's signing key differs from the one in this browser. Unless an owner reset the keys, the server may be compromised.",
  'encryption.enable': 'Encrypt new conversations',
  'encryption.enable_hint': "Approve your agents' devices first, or they can't reply.",
  'encryption.disable_confirm': 'Turn off encryption?',
  'encryption.disable_warning':
    'The chat stops on pages and links that still have the fingerprint, so remove it first. Encrypted conversations stay encrypted.',
  'encryption.disable': 'Turn off',
  'encryption.fingerprint': 'Site fingerprint',
  'encryption.fingerprint_hint':
    'Update the install code on your website. It now includes this fingerprint, so the widget stops if the server swaps the key.',
  'encryption.install': 'Get the install code',
  'encryption.devices': 'Devices',
  'encryption.devices_hint': 'Agents request access in the console, once for each browser.',
  'encryption.this_browser': 'This browser',
  'encryption.approve_this_browser': 'Approve this browser',
  'encryption.approved': 'Approved',
  'encryption.waiting': 'Waiting for approval',
  'encryption.approve': 'Approve',
  'encryption.approve_named': 'Approve {name}',
  'encryption.approve_hint':
    'Ask the agent for the fingerprint in their console, in person or by phone. An approved device can decrypt all conversations, including past ones.',
  'encryption.device_fingerprint': 'Device fingerprint',
  'encryption.mismatch': "The fingerprint doesn't match this device. Check it with the agent.",
  'encryption.remove_warning':
    'A device keeps the keys that it already has. If it was approved, create a new site key afterward.',
  'encryption.key': 'Site key {n}',
  'encryption.key_hint':
    'Create a new key when a device is lost or an agent leaves. The fingerprint and the recovery code stay the same.',
  'encryption.rotate': 'New site key',
  'encryption.rotate_needed':
    'A removed device has the current site key. Create a new one to protect new conversations.',
  'encryption.rotate_devices': 'Devices that get the new key',
  'encryption.rotate_hint': "Clear any device that you have removed or don't recognize.",
  'encryption.reset': 'Delete all keys',
  'encryption.reset_warning':
    "All encrypted conversations become unreadable, even with the recovery code. Open ones are resolved. You can't undo this.",
  'encryption.limitations': 'What stops working',
  'encryption.limitations_1': 'Search, bots, agent assist, blocked words and message filters',
  'encryption.limitations_2': 'Message text in list previews, push notifications, emails, exports and webhooks',
  'encryption.limitations_3': 'Replies from macros, plug-ins, the API and email',
  'encryption.limitations_4': 'Editing messages, rating comments and live typing previews',
  'encryption.limitations_5':
    'Image previews and file checks. Files are downloads, and photos keep their location data.',
  'encryption.limitations_6': "A visitor's history on another device, or after their browser data is cleared",
  'encryption.risks': 'What this does not protect against',
  'encryption.risks_1':
    'A compromised server can send changed scripts and read everything. Only apps, and pages that you host separately, are safe from this.',
  'encryption.risks_2': 'The server sees who wrote, when and how much. It can drop messages or pose as a visitor.',
  'encryption.risks_3':
    'Names, form fields, labels, attributes, invitations, earlier conversations and other channels are not encrypted.',
  'encryption.risks_4': 'A stolen device or recovery code can decrypt past conversations.',
  'encryption.risks_5': 'The protocol and its code have had no outside audit.',
} satisfies Record<string, Word>
