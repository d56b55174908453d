// The response of `GET /v1/facts` for the fake site.
import type { SiteSchema } from '../../api/schemas.ts'
import { CHANNELS } from '../../ui/channels.ts'

type Definition = SiteSchema<'FactDefinition'>

const TEXT = ['contains', 'contains_any', 'contains_none', 'is', 'is_not', 'starts_with', 'matches', 'is_set']
const OPERATORS: Record<Definition['type'], readonly string[]> = {
  text: TEXT,
  url: TEXT,
  number: ['at_least', 'at_most', 'is', 'is_not', 'is_set'],
  boolean: ['is', 'is_not', 'is_set'],
  choice: ['is', 'is_not', 'is_set'],
  hours: ['open'],
  wait: ['at_least'],
}
const ROUTING = ['routes', 'bots', 'experiments'] as const
const EVERYWHERE = [...ROUTING, 'automations', 'triggers'] as const

const fact = (name: string, type: Definition['type'], uses: Definition['uses'], values: readonly string[] = []) => ({
  name,
  title: '',
  type,
  uses,
  operators: OPERATORS[type],
  values,
})

export const facts: readonly Definition[] = [
  ...['text', 'subject', 'label'].map(name => fact(name, 'text', ['automations'])),
  fact('state', 'choice', ['automations'], ['queued', 'open', 'waiting_for_customer', 'snoozed', 'closed']),
  fact('priority', 'choice', ['automations'], ['normal', 'high', 'urgent']),
  ...['team', 'mailbox'].map(name => fact(name, 'choice', ['automations'])),
  fact('rating', 'number', ['automations']),
  fact('page', 'url', EVERYWHERE),
  ...['language', 'country', 'email', 'name'].map(name => fact(name, 'text', EVERYWHERE)),
  fact('channel', 'choice', EVERYWHERE, CHANNELS),
  fact('email.mailbox', 'choice', ROUTING),
  fact('email.subject', 'text', ROUTING),
  ...['visit.page_s', 'visit.site_s', 'visit.scroll'].map(name => fact(name, 'wait', ['triggers'])),
  fact('visit.count', 'number', ['triggers']),
  fact('online', 'boolean', ['triggers']),
  fact('business_hours', 'hours', ['automations', 'triggers']),
  { ...fact('attribute.plan', 'choice', EVERYWHERE, ['Trail club', 'Free']), title: 'Plan' },
]
