const readAndWrite = (subject: string) => [`${subject}:read`, `${subject}:write`]

/** The scopes that a new key can get. */
export const SCOPES = [
  ...[
    'conversations',
    'desk',
    'people',
    'webhook-endpoints',
    'channels',
    'llms',
    'plugins',
    'sources',
    'actions',
  ].flatMap(readAndWrite),
  'messages:write',
  'imports:write',
  'automations:write',
  ...['events:read', 'visitors:erase', 'audit:read', 'reports:read', 'settings:write', 'mail:receive'],
]

/** Whether a scope covers channels and LLMs, although its name says only webhooks. */
export const isBroad = (scope: string) => scope.startsWith('webhooks:')
