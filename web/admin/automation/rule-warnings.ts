// Finds rules whose trigger, conditions and steps cannot work together, or not with the site's settings.

import { rowsOf } from '../../ui/conditions/rows.ts'
import { accepts } from '../../ui/conditions/warnings.ts'
import { mailboxesWithoutAutoReplies, titleOf } from '../channels/platforms.ts'
import { isFinal } from '../replies/step.ts'
import { type Draft, isTimed, mayAnswerFirst, STATES, type Trigger } from './rule.ts'
import type { RuleContext } from './rule-context.ts'
import type { RuleTranslator } from './words.ts'

const WITHOUT_TEXT: readonly Trigger[] = ['agent_opened', 'labeled', 'resolved']

export function ruleWarnings(draft: Draft, context: RuleContext, t: RuleTranslator): string[] {
  const { trigger, steps } = draft
  const clauses = draft.when.map(rowsOf)
  const allows = (fact: string, value: string) =>
    clauses.every(rows => rows.some(row => row.fact !== fact || accepts(row, value)))
  const warnings: string[] = []
  if (trigger === 'sla_breached' && context.sla && !hasTarget(context.sla)) warnings.push(t('automation.no_sla'))
  if (WITHOUT_TEXT.includes(trigger) && clauses.some(rows => rows.every(({ fact }) => fact === 'text')))
    warnings.push(t('automation.no_text'))
  if (context.hasHours === false && clauses.flat().some(({ operator }) => operator === 'open'))
    warnings.push(t('automation.no_hours'))
  if (steps.some(({ kind, text }) => kind === 'transfer' && context.outOfOffice.includes(text)))
    warnings.push(t('automation.out_of_office'))
  const states = STATES.filter(state => allows('state', state))
  if (states.length > 0 && !states.some(state => canHaveState(trigger, state))) warnings.push(t('automation.no_state'))
  const needsOpen = steps.find(({ kind }) => isFinal(kind) && kind !== 'spam')
  if (trigger === 'resolved' && needsOpen)
    warnings.push(t('automation.already_resolved', { step: t(`macro.${needsOpen.kind}`) }))
  const mailboxes = context.accounts.filter(({ platform, name }) => platform === 'email' && allows('mailbox', name))
  if (trigger === 'visitor_opened' && mayAnswerFirst(draft) && allows('channel', 'email') && mailboxes.length > 0)
    warnings.push(t('automation.repeats_reply'))
  const silent = mailboxesWithoutAutoReplies(context.accounts).filter(({ name }) => allows('mailbox', name))
  if (mayAnswerFirst(draft) && allows('channel', 'email') && silent.length > 0)
    warnings.push(
      t('automation.cannot_reply', { mailboxes: new Intl.ListFormat(t.locale).format(silent.map(titleOf)) }),
    )
  return warnings
}

const hasTarget = (sla: NonNullable<RuleContext['sla']>) =>
  [sla, ...(sla.teams ?? []), ...(sla.channels ?? [])].some(
    targets => targets.first_response_seconds || targets.next_response_seconds,
  )

function canHaveState(trigger: Trigger, state: string): boolean {
  const isClosed = state === 'closed' || state === 'spam'
  return trigger === 'resolved' ? isClosed : !(isTimed(trigger) && isClosed)
}
