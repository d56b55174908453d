export const listsEn = {
  'list_tabs.label': 'Show',
  'list_tabs.open': 'Open',
  'list_tabs.everyone': 'Everyone',
  'list_tabs.you': 'You',
  'list_tabs.period': 'Last {n} days',
  'owner.offline': 'Offline',
  'owner.invited': "Hasn't signed in yet",
  'owner.suspended': 'Suspended',
  'owner.current': 'Owner',
  'transfer.at_capacity': 'at capacity',
  'transfer.away': 'away',
  'transfer.offline': 'offline',
  'filter.remove': 'Remove filter: {name}',
  'view.remove': 'Delete view',

  'password.link_notice':
    'A password reset link was created for your account. Anyone who has it can set your password until {time}.',
  'password.link_hint':
    "If you didn't request it, change your password or revoke the link. Revoking it signs you out on all devices.",
  'password.link_revoke': 'Revoke link and sign out',
  'password.link_revoke_failed': "Couldn't revoke the link. Try again in a moment.",
  'seat.out_of_office_on': "You're out of office, and get no new conversations.",
}
