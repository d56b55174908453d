// Texts shared by the admin pages and the cluster page.
import type { Word } from '../words.ts'

export const sharedEn = {
  'api.title': 'API',
  'api.description': 'Use the API to automate anything you can do on these pages.',
  'api.search': 'Search endpoints',
  'api.no_matches': 'No endpoints match your search.',
  'api.body': 'Request body',
  'api.file_body_hint': 'This endpoint takes a file as its body. Use the command below to try it.',
  'api.required': 'required',
  'api.send': 'Send',
  'api.live_warning': 'This request runs as you and changes live data.',
  'api.unreachable': "Couldn't reach the server. Check your connection and try again.",
  'api.invalid_json': "The request body isn't valid JSON: {why}",
  'api.command': 'Command line',
  'api.responses': 'Responses',
  'api.specification': 'OpenAPI specification',
  'audit.description': 'A tamper-evident record of changes made by admins, with the time and IP address of each.',
  'audit.empty': 'No changes recorded yet.',
  'audit.show_latest': 'Show latest',
  'audit.show_older': 'Show older',
  'audit.time': 'Time',
  'audit.user': 'User',
  'audit.action': 'Action',
  'audit.ip_address': 'IP address',
  'audit.denied': 'Denied',
  'audit.outcome_unknown': 'Outcome unknown',
} satisfies Record<string, Word>
