// Texts shared by the admin pages and the cluster page.
import type { Word } from '../words.ts'

export const sharedEn = {
  'api.title': 'API',
  'api.operators': 'Use the API to automate anything you can do on these pages.',
  'api.find': 'Search endpoints',
  'api.none': 'No endpoints match your search.',
  'api.body': 'Request body',
  'api.file': 'This endpoint takes a file as its body. Use the command below to try it.',
  'api.required': 'required',
  'api.send': 'Send',
  'api.real': 'This request runs as you and changes live data.',
  'api.no_answer': "Couldn't reach the server. Check your connection and try again.",
  'api.bad_json': "The request body isn't valid JSON: {why}",
  'api.command': 'Command line',
  'api.answers': 'Responses',
  'api.raw': 'OpenAPI specification',
  'audit.about': 'A tamper-evident record of changes made by admins, with the time and IP address of each.',
  'audit.none': 'No changes recorded yet.',
  'audit.newest': 'Show latest',
  'audit.earlier': 'Show older',
  'audit.when': 'Time',
  'audit.who': 'User',
  'audit.what': 'Action',
  'audit.address': 'IP address',
  'audit.refused': 'Denied',
  'audit.open': 'Outcome unknown',
} satisfies Record<string, Word>
