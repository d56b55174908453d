import type { Word } from '../words.ts'

/** Texts of the preview before a customer is erased. */
export const erasureEn = {
  'erasure.warning': {
    one: 'Their details, files, and 1 conversation will be permanently erased, on all channels.',
    other: 'Their details, files, and {n} conversations will be permanently erased, on all channels.',
  },
  'erasure.open': { one: '1 unresolved conversation will end.', other: '{n} unresolved conversations will end.' },
  'erasure.other_threads': "What they wrote in another customer's email thread stays there.",
} satisfies Record<string, Word>
