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
  'erasure.linked': {
    one: "This includes 1 ticket that began with someone else's answer to an email of theirs{numbers}.",
    other: "This includes {n} tickets that began with someone else's answer to an email of theirs{numbers}.",
  },
  'erasure.participant': {
    one: "Their emails and address in 1 other customer's ticket are erased too{numbers}.",
    other: 'Their emails and address in {n} tickets of other customers are erased too{numbers}.',
  },
  'erasure.archived': {
    one: 'Archived emails stay unchanged in 1 of those tickets{numbers}.',
    other: 'Archived emails stay unchanged in {n} of those tickets{numbers}.',
  },
  'erasure.numbers': ' ({numbers})',
  'erasure.other_threads':
    "They get no more emails from other customers' tickets. What others wrote there may still name or quote them.",
  'erasure.progress': {
    one: 'Erasing: 1 conversation left. The erasure continues if you leave.',
    other: 'Erasing: {n} conversations left. The erasure continues if you leave.',
  },
} satisfies Record<string, Word>
