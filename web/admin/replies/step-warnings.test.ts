import { expect, it } from 'vitest'
import type { ConditionTranslator } from '../routing/words.ts'
import { type Action, stepOf } from './step.ts'
import { stepWarnings } from './step-warnings.ts'

const t = ((key: string) => key.replace('step.', '')) as ConditionTranslator
const targets = { teams: new Map([['t1', 'Billing']]), agents: new Map([['a1', 'Fern']]) }

it.each<[Action, string[]]>([
  [{ say: 'Hi {{visitor.name|there}}, this is #{{ ticket.number }} at {{site}}.' }, []],
  [{ say: 'Hi {{visitor.name}}, from {{agent.name| }}' }, ['no_fallback']],
  [{ say: 'Your ticket is #{{number}}.' }, ['unknown_variable']],
  [{ note: '{{visitor.plan}} {{plan}}' }, ['unknown_variable']],
  [{ transfer: {} }, []],
  [{ transfer: { team: 't1' } }, []],
  [{ transfer: { team: 't2' } }, ['team_is_gone']],
  [{ transfer: { agent: 'a2' } }, ['agent_is_gone']],
])("checks a rule's step %j", (action, warnings) => {
  expect(stepWarnings(stepOf(action), { targets, hasAgent: false }, t)).toEqual(warnings)
})

it("needs no fallback for a macro's agent, and waits for the teams to load", () => {
  const context = { targets: { teams: undefined, agents: undefined }, hasAgent: true }
  const actions = [{ say: '{{agent.name}}' }, { transfer: { team: 't2' } }]
  expect(actions.flatMap(action => stepWarnings(stepOf(action), context, t))).toEqual([])
})
