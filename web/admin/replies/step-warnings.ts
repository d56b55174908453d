// Finds steps that the server accepts, but that do not have the effect that their author expects.
import type { ConditionTranslator } from '../routing/words.ts'
import { isAgent, type Step } from './step.ts'
import { type TransferTargets, targetsFor } from './transfer-targets.ts'

const VARIABLE = /\{\{([^{}|]*)(?:\|([^{}]*))?\}\}/g
const KNOWN_NAME = /^(site|agent\.name|ticket\.number|visitor\..+)$/

export interface StepContext {
  targets: TransferTargets
  /** An agent runs a macro, but a rule can run in a conversation that has none. */
  hasAgent: boolean
}

export function stepWarnings(
  { kind, text }: Step,
  { targets, hasAgent }: StepContext,
  t: ConditionTranslator,
): string[] {
  if (kind === 'transfer') {
    const isGone = text !== '' && targetsFor(targets, text)?.has(text) === false
    return isGone ? [t(isAgent(text) ? 'step.agent_is_gone' : 'step.team_is_gone')] : []
  }
  if (kind !== 'say' && kind !== 'note') return []
  const warnings = [...text.matchAll(VARIABLE)].flatMap(([variable, spacedName = '', fallback = '']) => {
    const name = spacedName.trim()
    const canBeEmpty = name.startsWith('visitor.') || (name === 'agent.name' && !hasAgent)
    if (kind === 'note' || !canBeEmpty || fallback.trim()) return []
    return [t('step.no_fallback', { variable, example: withFallback(name, t) })]
  })
  return [...unknownVariables(text, t), ...new Set(warnings)]
}

/** A warning for each variable that nothing fills in. */
export function unknownVariables(text: string, t: ConditionTranslator): string[] {
  const unknown = [...text.matchAll(VARIABLE)].filter(([, name = '']) => !KNOWN_NAME.test(name.trim()))
  return [...new Set(unknown.map(([variable]) => t('step.unknown_variable', { variable })))]
}

/** Writes a variable with a fallback that suits it. */
export function withFallback(name: string, t: ConditionTranslator): string {
  if (name === 'visitor.name') return `{{${name}|${t('variable.visitor_name_fallback')}}}`
  return `{{${name}|${t(name === 'agent.name' ? 'variable.agent_name_fallback' : 'variable.fallback')}}}`
}
