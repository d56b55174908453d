import { expect, it } from 'vitest'
import { savedAccount } from '../testing/fake-channels.ts'
import { draftOf, examples, type Rule } from './rule.ts'
import type { RuleContext } from './rule-context.ts'
import { ruleWarnings } from './rule-warnings.ts'
import type { RuleTranslator } from './words.ts'

const t = Object.assign((key: string) => key.replace('automation.', ''), { locale: 'en' }) as RuleTranslator
const context: RuleContext = {
  facts: new Map(),
  targets: { teams: undefined, agents: undefined },
  hasAgent: false,
  accounts: [savedAccount('help', { platform: 'email' })],
  sla: {},
  hasHours: false,
  outOfOffice: ['a2'],
}
const actions = [{ say: 'Thanks' }]

it.each<[Partial<Rule>, string[]]>([
  [{ trigger: 'sla_breached' }, ['no_sla']],
  [{ trigger: 'visitor_started', when: [{ fact: 'label', is: ['vip'] }] }, []],
  [{ trigger: 'visitor_message', when: [{ fact: 'label', is: ['vip'] }] }, []],
  [{ trigger: 'labeled', when: [{ fact: 'text', contains: 'refund' }] }, ['no_text']],
  [
    {
      trigger: 'labeled',
      when: [
        {
          any: [
            { fact: 'text', contains: 'refund' },
            { fact: 'label', is: ['refund'] },
          ],
        },
      ],
    },
    [],
  ],
  [{ trigger: 'visitor_silent', when: [{ fact: 'state', is: ['closed'] }] }, ['no_state']],
  [{ trigger: 'visitor_silent', when: [{ fact: 'state', is: ['closed', 'open'] }] }, []],
  [{ trigger: 'resolved', when: [{ fact: 'state', is: ['open'] }] }, ['no_state']],
  [{ trigger: 'resolved', actions: [{ snooze: 3600 }] }, ['already_resolved']],
  [{ trigger: 'resolved', when: [{ fact: 'state', is_not: ['closed', 'spam'] }] }, ['no_state']],
  [{ when: [{ fact: 'business_hours', open: false }] }, ['no_hours']],
  [{ actions: [{ transfer: { agent: 'a2' } }] }, ['out_of_office']],
  [{ actions, when: [{ fact: 'channel', is_not: ['email'] }] }, []],
  [{ actions }, ['repeats_reply', 'cannot_reply']],
  [{ trigger: 'visitor_started', actions }, ['cannot_reply']],
  [{ actions, when: [{ fact: 'channel', is: ['web'] }] }, []],
  [{ actions, when: [{ fact: 'mailbox', is: ['sales'] }] }, []],
])('checks the rule %j', (part, warnings) => {
  const draft = draftOf({ name: 'rule', trigger: 'visitor_opened', actions: [{ label: 'new' }], ...part })
  expect(ruleWarnings(draft, context, t)).toEqual(warnings)
})

it('has no warning for the examples at a site with an SLA for one channel', () => {
  const sla = { channels: [{ channel: 'email', first_response_seconds: 3600 }] } as const
  expect(examples(t).flatMap(rule => ruleWarnings(draftOf(rule), { ...context, sla }, t))).toEqual([])
})
