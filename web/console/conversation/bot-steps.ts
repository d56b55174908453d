import type { ConsoleTranslator } from '../../ui/console-words.ts'

const STEPS = [
  'handoff_intent',
  'entities',
  'sentiment',
  'plugin',
  'knowledge',
  'llm',
  'suggestions',
  'webhook',
  'fallback',
] as const

/** A step that this page does not know keeps its API name. */
export function stepName(step: string, t: ConsoleTranslator): string {
  const known = STEPS.find(each => each === step)
  return known ? t(`bot_step.${known}`) : step
}
