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
}
