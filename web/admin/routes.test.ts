// Maps every site API route to its admin page, or to the reason why it has none. A new route fails this test until it
// is listed here.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it } from 'vitest'
import { sections } from './sections.ts'

/** The routes that each admin section uses. */
const PAGES: Record<string, readonly string[]> = {
  appearance: ['GET /v1/appearance', 'PUT /v1/appearance', 'PUT /v1/appearance/logo'],
  install: ['GET /v1/appearance/pages'],
  link: ['GET /v1/wechat-files', 'PUT /v1/wechat-files'],
  channels: [
    ...['GET /v1/channel-accounts', 'PUT /v1/channel-accounts/{name}', 'DELETE /v1/channel-accounts/{name}'],
    ...['POST /v1/channel-accounts/{name}/test', 'POST /v1/channel-accounts/{name}/authorize'],
    'POST /v1/channel-accounts/{name}/menu',
  ],
  people: [
    ...['GET /v1/agents', 'POST /v1/agents', 'DELETE /v1/agents/{agent}', 'DELETE /v1/agents/{agent}/logins'],
    ...['PUT /v1/agents/{agent}/role', 'PUT /v1/agents/{agent}/suspended', 'POST /v1/agents/{agent}/link'],
    ...['PUT /v1/agents/{agent}/profile', 'PUT /v1/seats/{agent}'],
    ...['POST /v1/agents/{agent}/link/mail', 'PUT /v1/agents/{agent}/email', 'GET /v1/agent-emails'],
    ...['DELETE /v1/agents/{agent}/second-factors', 'DELETE /v1/agents/{agent}/sign-in'],
  ],
  teams: ['GET /v1/desk', 'PUT /v1/teams/{team}', 'DELETE /v1/teams/{team}'],
  'sign-in': ['GET /v1/sign-in', 'PUT /v1/sign-in'],
  routing: ['GET /v1/rules', 'PUT /v1/rules', 'POST /v1/rules/dry-run', 'GET /v1/facts'],
  hours: ['GET /v1/rules', 'PUT /v1/rules'],
  sla: ['GET /v1/sla', 'PUT /v1/sla'],
  bots: [
    ...['GET /v1/bots', 'PUT /v1/bots/{name}', 'DELETE /v1/bots/{name}', 'POST /v1/bots/{name}/test'],
    ...['GET /v1/bots/{name}/evaluation', 'PUT /v1/bots/{name}/model', 'DELETE /v1/bots/{name}/model'],
    ...['GET /v1/bots/{name}/questions', 'PUT /v1/bots/{name}/mode'],
  ],
  'bots/knowledge': [
    ...['GET /v1/knowledge', 'PUT /v1/knowledge', 'GET /v1/knowledge/{name}', 'PUT /v1/knowledge/{name}'],
    ...['DELETE /v1/knowledge/{name}', 'POST /v1/knowledge'],
    ...['POST /v1/article-images', 'GET /v1/article-images/{image}', 'POST /v1/article-preview'],
  ],
  'bots/sources': [
    'GET /v1/knowledge-sources',
    'PUT /v1/knowledge-sources/{name}',
    'DELETE /v1/knowledge-sources/{name}',
  ],
  'bots/review': ['GET /v1/reviews', 'POST /v1/reviews/dismiss'],
  'bots/actions': [
    ...['GET /v1/bot-actions', 'PUT /v1/bot-actions/{name}', 'DELETE /v1/bot-actions/{name}'],
    'POST /v1/bot-actions/{name}/test',
  ],
  'bots/llms': [
    ...['GET /v1/connectors', 'PUT /v1/connectors/{name}', 'DELETE /v1/connectors/{name}'],
    'POST /v1/connectors/{name}/test',
  ],
  triggers: ['GET /v1/triggers', 'PUT /v1/triggers/{name}', 'DELETE /v1/triggers/{name}'],
  canned: ['GET /v1/canned', 'PUT /v1/canned/{shortcut}', 'DELETE /v1/canned/{shortcut}'],
  automations: [
    'GET /v1/automations',
    'PUT /v1/automations/{name}',
    'DELETE /v1/automations/{name}',
    'POST /v1/automation-preview',
  ],
  macros: ['GET /v1/macros', 'PUT /v1/macros/{name}', 'DELETE /v1/macros/{name}'],
  labels: ['GET /v1/labels', 'PUT /v1/labels/{label}', 'DELETE /v1/labels/{label}'],
  attributes: ['GET /v1/attributes', 'PUT /v1/attributes/{whose}/{name}', 'DELETE /v1/attributes/{whose}/{name}'],
  'attributes/customer': ['GET /v1/attributes'],
  webhooks: [
    ...['GET /v1/webhooks', 'GET /v1/webhooks/{name}', 'PUT /v1/webhooks/{name}', 'DELETE /v1/webhooks/{name}'],
    ...['POST /v1/webhooks/{name}/secret', 'GET /v1/webhooks/{name}/dead', 'POST /v1/webhooks/{name}/replay'],
    ...['DELETE /v1/webhooks/{name}/dead/{letter}', 'GET /v1/webhooks/{name}/deliveries'],
    'POST /v1/webhooks/{name}/test',
  ],
  plugins: [
    ...['GET /v1/plugins', 'GET /v1/plugins/{name}', 'PUT /v1/plugins/{name}', 'DELETE /v1/plugins/{name}'],
    ...['PUT /v1/plugins/{name}/module', 'GET /v1/plugins/{name}/dead', 'POST /v1/plugins/{name}/replay'],
    'DELETE /v1/plugins/{name}/dead/{letter}',
  ],
  'api-keys': ['GET /v1/keys', 'POST /v1/keys', 'DELETE /v1/keys/{name}'],
  identity: ['PUT /v1/identity-keys/{name}', 'DELETE /v1/identity-keys/{name}'],
  // The API reference can call every route.
  api: [],
  mail: [
    ...['GET /v1/mail', 'PUT /v1/mail', 'POST /v1/mail/test', 'GET /v1/mail/queue'],
    ...['POST /v1/mail/queue/{session}/{number}/retry', 'DELETE /v1/mail/queue/{session}/{number}'],
  ],
  retention: ['GET /v1/settings', 'PUT /v1/settings', 'GET /v1/storage'],
  blocklist: ['GET /v1/blocklist', 'PUT /v1/blocklist/{name}', 'DELETE /v1/blocklist/{name}'],
  encryption: ['* /v1/end-to-end*'],
  import: ['GET /v1/imports'],
  audit: ['GET /v1/audit'],
  experiments: [
    ...['GET /v1/experiments', 'PUT /v1/experiments/{name}', 'DELETE /v1/experiments/{name}'],
    'GET /v1/experiments/{name}/report',
  ],
  reports: [
    'GET /v1/reports/summary',
    'GET /v1/reports/bots',
    'GET /v1/reports/drilldown',
    'GET /v1/reports/export',
    'GET /v1/reports/conversations',
  ],
}

/** The routes without an admin page, grouped by reason. `*` is a wildcard. */
const NO_PAGE: Record<string, readonly string[]> = {
  'agents do this in the console': [
    ...['* /v1/conversations*', '* /v1/inbox*', '* /v1/me*', '* /v1/views*', 'GET /v1/search', 'GET /v1/queue'],
    ...['GET /v1/visitors/online', 'GET /v1/assist', '* /v1/customers*', '* /v1/mailboxes*'],
    ...['* /v1/filtered-emails*', 'GET /v1/emails/*'],
    'GET /v1/tickets',
    'GET /v1/channel-names',
    '* /v1/whatsapp-numbers*',
  ],
  'the import command sends its batches': ['POST /v1/imports'],
  'the export command reads in bulk': ['GET /v1/export/sessions'],
  'custom bots send their answers': ['POST /v1/conversations/{session}/answers'],
  'other systems create tickets': ['POST /v1/tickets'],
  'other systems read the event stream': ['GET /v1/events'],
  'the console erases one visitor at a time, to prevent accidental bulk erasure': ['POST /v1/visitors/erase'],
  'the console exports and erases the whole customer': [
    'GET /v1/visitors/{visitor}/export*',
    'DELETE /v1/visitors/{visitor}',
  ],
  'erasing a visitor also signs them out, and only integrations sign them out separately': [
    'DELETE /v1/visitors/{visitor}/logins',
  ],
  'the list of people already includes the profile': ['GET /v1/agents/{agent}/profile'],
  'messaging platforms call them': ['* /v1/channels/*'],
  'mail servers forward replies': ['POST /v1/mail/inbound/mime'],
  'the sign-in and setup pages call them': [
    'POST /v1/agents/login*',
    'POST /v1/agents/password*',
    'POST /v1/setup',
    'GET /v1/sites/{site}/password-reset',
    'GET /v1/sites/{site}/sign-in',
    '* /v1/sites/{site}/sso*',
  ],
  "visitors' pages call them": [
    ...[
      'POST /v1/sites/{site}/visitors',
      'GET /v1/sites/{site}/widget',
      'GET /v1/sites/{site}/end-to-end',
      'POST /v1/attachments',
    ],
    ...['GET /v1/pictures/*', 'GET /v1/images/*', 'GET /v1/files/*', '* /v1/visitors/transcript*'],
    ...['POST /v1/visitors/logout', 'GET /v1/sites/{site}/logo/{picture}', 'GET /v1/sites/{site}/articles'],
    'GET /v1/sites/{site}/article-images/{image}',
    ...['POST /v1/visitors/experiments', 'POST /v1/visitors/conversions', 'GET /v1/sites/{site}/suggestions'],
  ],
  'programs check whether a site is open': ['GET /v1/sites/{site}'],
  "supervisors do this in the console's team view": [
    'PUT /v1/seats/{agent}/out-of-office',
    'DELETE /v1/seats/{agent}/out-of-office',
  ],
  'teammates choose their own picture in the console': ['PUT /v1/agents/{agent}/picture'],
}

const table = readFileSync(resolve(import.meta.dirname, '../../docs/reference/routes.md'), 'utf8').replace(
  /## Admin API.*/s,
  '',
)
const routes = Array.from(table.matchAll(/^\| ([A-Z]+) \| `([^`]+)`/gm), ([, method, path]) => `${method} ${path}`)

const matches = (route: string, pattern: string) => {
  const [method = '', path = ''] = pattern.split(' ')
  const [routeMethod = '', routePath = ''] = route.split(' ')
  return (
    (method === '*' || method === routeMethod) &&
    (path.endsWith('*') ? routePath.startsWith(path.slice(0, -1)) : routePath === path)
  )
}

it('every route has a page, or a reason why it has none', () => {
  const patterns = [...Object.values(PAGES), ...Object.values(NO_PAGE)].flat()
  expect(routes.length).toBeGreaterThan(80)
  expect(routes.filter(route => !patterns.some(pattern => matches(route, pattern)))).toEqual([])
  expect(patterns.filter(pattern => !routes.some(route => matches(route, pattern)))).toEqual([])
})

it('every section is listed in PAGES', () => {
  expect(Object.keys(PAGES).sort()).toEqual(sections.map(({ id }) => id).sort())
})
