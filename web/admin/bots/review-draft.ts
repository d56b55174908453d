// Turns a group of unanswered questions into the values that the entry editor starts with.

import { byteLength } from '../../ui/sizes.ts'
import { insertAt } from '../list.ts'
import { entryOf, NAME_BYTES_MAX, NEW_ENTRY, PHRASINGS_MAX, uniquePhrasings } from './entry.ts'
import type { Entry, ReviewGroup } from './types.ts'

export const phrasingsOf = (group: ReviewGroup) => uniquePhrasings(group.questions.map(({ question }) => question))

/** The most recent question that has a reply, because older replies may be out of date. */
export const latestReply = (group: ReviewGroup) =>
  group.questions.filter(({ reply }) => reply.trim()).sort((a, b) => b.at - a.at)[0]

export function newEntryFrom(group: ReviewGroup): Entry {
  const questions = phrasingsOf(group).slice(0, PHRASINGS_MAX)
  return { ...NEW_ENTRY, name: titleFrom(questions[0] ?? ''), questions, answer: latestReply(group)?.reply ?? '' }
}

/**
 * Inserts the new phrasings near the top, where the admin sees them. The first one stays, because bots show it as a
 * suggestion.
 */
export function withPhrasings(entry: Entry, group: ReviewGroup): Entry {
  const existing = uniquePhrasings(entry.questions)
  const added = uniquePhrasings([...existing, ...phrasingsOf(group)]).slice(existing.length)
  return { ...entryOf(entry), questions: insertAt(existing, 1, ...added) }
}

function titleFrom(question: string): string {
  let title = ''
  for (const { segment } of new Intl.Segmenter(undefined, { granularity: 'word' }).segment(
    question.replaceAll('/', ' '),
  )) {
    if (byteLength(title + segment) > NAME_BYTES_MAX) break
    title += segment
  }
  return title.trim()
}
