// Converts automation rules between the API and the form, and defines the examples.
import type { SiteSchema } from '../../api/schemas.ts'
import { type Clause, clauseOf, conditionOf } from '../../ui/conditions/rows.ts'
import { actionOf, type Step, stepOf } from '../replies/step.ts'
import type { RuleTranslator } from './words.ts'

export type Rule = SiteSchema<'AutomationView'>
export type Trigger = Rule['trigger']

export const TRIGGERS: readonly Trigger[] = [
  'visitor_started',
  'visitor_opened',
  'visitor_message',
  'visitor_silent',
  'agent_silent',
  'sla_breached',
  'agent_opened',
  'agent_message',
  'labeled',
  'resolved',
  'rated',
]
export const STATES = ['queued', 'open', 'waiting_for_customer', 'snoozed', 'bot', 'closed', 'spam'] as const
const DAY = 86_400

export const isSilence = (trigger: Trigger) => trigger === 'visitor_silent' || trigger === 'agent_silent'
export const isTimed = (trigger: Trigger) => isSilence(trigger) || trigger === 'sla_breached'
export const pathOf = ({ name }: { name: string }) => `automations/${encodeURIComponent(name.trim())}`

export interface Draft {
  name: string
  on: boolean
  order: string
  trigger: Trigger
  seconds: number | null
  includesExisting: boolean
  when: readonly Clause[]
  steps: readonly Step[]
}

export const draftOf = (rule: Rule | null): Draft => ({
  name: rule?.name ?? '',
  on: rule?.on ?? true,
  order: String(rule?.order ?? 0),
  trigger: rule?.trigger ?? 'visitor_message',
  seconds: rule?.after_s ?? DAY,
  includesExisting: rule?.include_existing ?? false,
  when: rule?.when?.map(clauseOf) ?? [],
  steps: rule?.actions.map(stepOf) ?? [{ kind: 'label', text: '' }],
})

const AFTER_AN_ANSWER: readonly Trigger[] = ['agent_message', 'visitor_silent', 'rated']

/** Whether the rule may write to someone whom no agent has answered yet. */
export const mayAnswerFirst = ({ trigger, steps }: Pick<Draft, 'trigger' | 'steps'>) =>
  !AFTER_AN_ANSWER.includes(trigger) && steps.some(({ kind }) => kind === 'say')

/** Leaves out the settings that the trigger does not have. */
export const bodyOf = (draft: Draft) => ({
  on: draft.on,
  order: Number(draft.order),
  trigger: draft.trigger,
  after_s: isSilence(draft.trigger) ? draft.seconds : null,
  include_existing: isTimed(draft.trigger) && draft.includesExisting,
  when: draft.when.map(conditionOf),
  actions: draft.steps.map(actionOf),
})

export function examples(t: (key: Parameters<RuleTranslator>[0]) => string): readonly Rule[] {
  // In an open conversation, the agent may have promised to write again.
  const when = [{ fact: 'state', is: ['waiting_for_customer'] }]
  return [
    {
      name: t('automation.example_resolve'),
      trigger: 'visitor_silent',
      after_s: 3 * DAY,
      when,
      actions: [{ close: t('automation.example_resolve_reason') }],
    },
    {
      name: t('automation.example_remind'),
      trigger: 'visitor_silent',
      after_s: DAY,
      // Messaging platforms refuse a text a day after the customer's last message.
      when: [...when, { fact: 'channel', is: ['email'] }],
      actions: [{ say: t('automation.example_remind_text') }],
    },
    { name: t('automation.example_sla'), trigger: 'sla_breached', actions: [{ priority: 'urgent' }] },
    {
      name: t('automation.example_refund'),
      trigger: 'visitor_message',
      when: [{ fact: 'text', contains: t('automation.example_refund_word') }],
      actions: [{ label: t('automation.example_refund_word') }],
    },
    {
      name: t('automation.example_rating'),
      trigger: 'rated',
      when: [{ fact: 'rating', is: ['1', '2'] }],
      actions: [{ label: t('automation.example_rating_label') }],
    },
  ]
}
