import type { Say } from './words.ts'

let spoken: Say | undefined

/** What a page speaks from now on. Draw it anew afterwards. */
export function setSay(say: Say): void {
  spoken = say
}

/** The words of the reader's language. */
export function useSay(): Say {
  if (!spoken) throw new Error('setSay must be called first')
  return spoken
}
