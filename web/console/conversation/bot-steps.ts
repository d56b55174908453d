import type { usePartWords } from './part-words.ts'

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

/** Returns the translated name of a step, or its API name if the step is unknown. */
export function stepName(step: string, t: ReturnType<typeof usePartWords>): string {
  const known = STEPS.find(each => each === step)
  return known ? t(`bot_step.${known}`) : step
}
