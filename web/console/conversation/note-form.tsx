import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Person } from '../../api/types.ts'
import { TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { ApiError } from '../../protocol/api.ts'
import { autosize, handleFormatKey } from '../../ui/format/text-field.ts'
import { isComposing, isSendKey } from '../../ui/keys.ts'
import { byteLength } from '../../ui/sizes.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { useScreen } from '../use-screen.ts'
import { addedMentions } from './mentions.ts'
import { type PartKey, usePartWords } from './part-words.ts'

interface NoteFormProps {
  item: MessageItem
  conversation: Conversation
  people: readonly Person[]
  draftKey: string
  isEdit: boolean
  onDone: () => void
}

/** Edits the note, or confirms its deletion. It stays open if the change is rejected. */
export function NoteForm({ item, conversation, people, draftKey, isEdit, onDone }: NoteFormProps) {
  const t = usePartWords()
  const { drafts } = useScreen().desk
  const [restored] = useState(drafts.get(draftKey).edit?.text)
  const field = useRef<HTMLTextAreaElement>(null)
  const cancel = useRef<HTMLButtonElement>(null)
  const [problem, setProblem] = useState<PartKey | null>(null)
  useLayoutEffect(() => {
    autosize(field.current)
    // A restored edit leaves the focus where it is.
    if (restored !== undefined) return
    field.current?.setSelectionRange(item.text.length, item.text.length)
    // The menu returns the focus to its button first.
    const timer = setTimeout(() => (field.current ?? cancel.current)?.focus())
    return () => clearTimeout(timer)
  }, [])
  // A stored note cannot gain mentions, so a new note notifies the teammates that the edit adds.
  const notify = (text: string) => {
    const added = addedMentions(item.text, text, people)
    if (added.size === 0) return
    conversation.sendNote(t('note.edit_mention', { names: [...added.values()].join(' ') }), [...added.keys()])
  }
  const submit = () => {
    const of = item.seq ?? 0
    const text = field.current?.value.trim() ?? ''
    if (isEdit && text === item.text) return onDone()
    if (isEdit && !text) return setProblem('note.empty')
    if (byteLength(text) > TEXT_BYTES_MAX) return setProblem('chat.too_long')
    conversation
      .changeNote(isEdit ? { edit: { of, text } } : { recall: { of } })
      .then(() => notify(text))
      .then(onDone, error =>
        setProblem(error instanceof ApiError && !error.isTemporary ? 'note.not_editable' : 'sign_in.unreachable'),
      )
  }
  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation()
    if (event.key === 'Escape' && !isComposing(event)) onDone()
  }
  return (
    <form
      class="note-form"
      onKeyDown={onKeyDown}
      onSubmit={event => {
        event.preventDefault()
        submit()
      }}
    >
      {isEdit && (
        <textarea
          ref={field}
          class="input"
          dir="auto"
          aria-label={t('note.edit')}
          defaultValue={restored ?? item.text}
          onInput={({ currentTarget }) => {
            autosize(currentTarget)
            drafts.setEdit(draftKey, { seq: item.seq ?? 0, text: currentTarget.value })
          }}
          onKeyDown={event => {
            if (isSendKey(event)) submit()
            else if (isComposing(event) || !handleFormatKey(event)) return
            event.preventDefault()
          }}
        />
      )}
      <span class={`spacer hint ${problem ? 'error' : ''}`} role="alert">
        {problem ? t(problem) : !isEdit && t('note.delete_confirm')}
      </span>
      <button ref={cancel} type="button" class="btn small" onClick={onDone}>
        {t('cancel')}
      </button>
      <button type="submit" class={`btn small ${isEdit ? '' : 'danger'}`}>
        {t(isEdit ? 'composer.save' : 'personal_reply.delete')}
      </button>
    </form>
  )
}
