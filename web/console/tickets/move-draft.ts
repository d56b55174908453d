import { keyOf } from '../channel/audience.ts'
import type { Conversation } from '../desk/conversation.ts'
import { type Draft, type Drafts, FILE_NAMES, hasContent, type Mode } from '../desk/drafts.ts'

/** Moves a merged conversation's reply to its target. It keeps its recipients, because the customers may differ. */
export function moveDraft(drafts: Drafts, source: Conversation, target: string): void {
  const moved = drafts.get(source.session)
  const existing = drafts.get(target)
  const recipients = recipientsOf(moved)
  drafts.setMode(target, 'reply')
  moveField(drafts, source, target, 'reply')
  if (recipients.to.length > 0) {
    // Only the agent can say who may read texts that were written for different people.
    const mustChoose = hasContent(existing) && keyOf(recipientsOf(existing)) !== keyOf(recipients)
    drafts.setEnvelope(target, mustChoose ? { to: [], cc: [], bcc: [] } : recipients)
  }
  drafts.setEnvelope(source.session, undefined)
}

/** The fields that have text or files. */
export const startedFields = (draft: Draft): Mode[] =>
  (['reply', 'note'] as const).filter(mode => draft[mode].trim() || draft[FILE_NAMES[mode]].length > 0)

/** Appends the text of the reply or the note to that of the target. */
export function moveField(drafts: Drafts, source: Conversation, target: string, mode: Mode): void {
  const moved = drafts.get(source.session)
  const existing = drafts.get(target)
  const names = FILE_NAMES[mode]
  drafts.setText(target, mode, [existing[mode], moved[mode]].filter(Boolean).join('\n\n'))
  drafts.setFileNames(target, mode, [...existing[names], ...moved[names]])
  for (const { id, file } of drafts.files.list(source.session, mode)) {
    drafts.files.add(target, mode, file)
    drafts.files.remove(id)
  }
  drafts.setText(source.session, mode, '')
  drafts.setFileNames(source.session, mode, [])
  if (mode === 'reply') drafts.setQuoted(source.session, undefined)
}

function recipientsOf({ audience, envelope }: Draft) {
  const { to = [], cc = [], bcc = [] } = { ...audience, ...envelope }
  return { to, cc, bcc }
}
