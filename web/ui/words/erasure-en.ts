import type { Word } from '../words.ts'

/** Texts of the preview before a customer is erased. */
export const erasureEn = {
  'erasure.warning': {
    one: 'Their details, files, and 1 conversation will be permanently erased, on all channels.',
    other: 'Their details, files, and {n} conversations will be permanently erased, on all channels.',
  },
  'erasure.open': { one: '1 unresolved conversation will end.', other: '{n} unresolved conversations will end.' },
  'erasure.merged': {
    one: "1 conversation of another customer was merged into theirs. That customer's emails since then are erased too.",
    other: '{n} conversations of other customers were merged into theirs. Their emails since then are erased too.',
  },
  'erasure.identities': 'This includes all linked identities: {names}.',
  'erasure.kept':
    'Customers who are only possibly the same person are not erased. Review them in the audit log afterward.',
  'erasure.done': "The customer's data was erased.",
  'erasure.other_threads':
    "They get no more emails from other customers' threads. Emails already in those threads stay, with their address.",
} satisfies Record<string, Word>
