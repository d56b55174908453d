// Keeps the message that the composer replies to or edits in the chat's forms, so that it survives a reload.
import type { ChatState, FormValues, MessageItem, TimelineItem } from '../../protocol/state.ts'

export interface Target {
  kind: 'reply' | 'edit'
  item: MessageItem
  /** The new text of an edit. */
  text: string
}

export const formOf = ({ kind, item, text }: Target, { visitor }: Pick<ChatState, 'visitor'>): FormValues => ({
  kind,
  text,
  message: `${visitor?.session} ${item.seq}`,
})

/** Null if the message is not in this thread. After a sign-in, its seq names another message. */
export function targetOf(
  { forms, visitor }: Pick<ChatState, 'forms' | 'visitor'>,
  thread: readonly TimelineItem[],
): Target | null {
  const form = forms?.target
  if (!form) return null
  const item = thread.find(({ seq }) => `${visitor?.session} ${seq}` === form.message)
  return item?.kind === 'message'
    ? { kind: form.kind === 'edit' ? 'edit' : 'reply', item, text: form.text ?? '' }
    : null
}
