import type { Translator } from './words.ts'

let spoken: Translator | undefined

/** What a page speaks from now on. Draw it anew afterwards. */
export function setTranslator(say: Translator): void {
  spoken = say
}

/** The words of the reader's language. */
export function useTranslator(): Translator {
  if (!spoken) throw new Error('setSay must be called first')
  return spoken
}
