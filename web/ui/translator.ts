import type { Translator } from './words.ts'

let current: Translator | undefined

/** Sets the language of the page. Render the page again afterwards. */
export function setTranslator(t: Translator): void {
  current = t
}

/** Returns the translator for the user's language. */
export function useTranslator(): Translator {
  if (!current) throw new Error('setTranslator must be called first')
  return current
}
