import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { CannedView, SuggestedReply } from '../../api/types.ts'
import { canEdit, FILES_MAX, TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { clip, smile } from '../../ui/action-icons.ts'
import { bolt } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { isComposing, isSendKey } from '../../ui/keys.ts'
import { lazy } from '../../ui/lazy.tsx'
import { findLast } from '../../ui/list.ts'
import { plainTextOf } from '../../ui/markdown-parser.ts'
import { byteLength } from '../../ui/sizes.ts'
import type { Files } from '../../ui/use-files.ts'
import type { Conversation, ConversationState } from '../desk/conversation.ts'
import { KeyHint } from '../key-hint.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import './composer.css'
import { sanitizeName } from '../../ui/text.ts'
import { AssistError, AssistMenu, AssistPreview } from './assist-menu.tsx'
import { ReplacementBar } from './replacement-bar.tsx'
import type { Suggestion } from './suggest.ts'
import { SuggestedReplyList } from './suggested-reply-list.tsx'
import { SuggestionList } from './suggestion-list.tsx'
import { Uploads } from './uploads.tsx'
import { useComposerAssist } from './use-composer-assist.ts'
import { useComposerFocus } from './use-composer-focus.ts'
import { type ComposerState, useComposerState } from './use-composer-state.ts'
import { useReplacement } from './use-replacement.ts'
import { handleReplyKey, useSuggestedReplies } from './use-suggested-replies.ts'
import { useSuggestions } from './use-suggestions.ts'

const EmojiPicker = lazy(() => import('../../ui/emoji-picker.tsx').then(file => file.EmojiPicker))
const LINES_PX_MAX = 220
/** From here on it is said how much too long a text is. */
const NEAR_END_BYTES = 15_000

interface ComposerProps {
  talk: Conversation
  state: ConversationState
  name: string
  files: Files
}

/** A reply to the visitor, or a note for the team. */
export function Composer({ talk, state, name, files }: ComposerProps) {
  const say = useWords()
  const screen = useScreen()
  const { me } = useDesk()
  const field = useRef<HTMLTextAreaElement>(null)
  const writing = useComposerState(talk)
  const { mode, text, target, canInvite, isBlocked, problem, setText, aim } = writing
  const [caret, setCaret] = useState(0)
  const [hasEmoji, setEmoji] = useState(false)
  const isNote = writing.field === 'note'
  const isEditing = writing.field === 'edit'
  const isOwnReply = writing.field === 'reply' && talk.isMine
  const suggestions = useSuggestions(text, caret, mode, isOwnReply)
  const replacement = useReplacement(writing)
  const assist = useComposerAssist(talk, writing, replacement)
  const isAssisting = assist.call?.status === 'running'
  const replies = useSuggestedReplies(state, text, isOwnReply && !suggestions && !replacement.current && !isAssisting)
  const listed = suggestions ?? replies
  const label = isNote ? say('write.for_team') : say(canInvite ? 'write.first' : 'write.to', { name })
  const uploads = writing.field === 'reply' ? state.uploads : []
  const hasFile = uploads.some(upload => upload.state === 'done')
  const isUploading = uploads.some(upload => upload.state === 'uploading' || upload.state === 'waiting')
  const bytes = text.length > NEAR_END_BYTES / 4 ? byteLength(text) : 0
  const canSend = (text.trim() !== '' || hasFile) && bytes <= TEXT_BYTES_MAX
  useComposerFocus(writing, assist, field)

  const isFilling = useRef(false)
  // Set with the text that it belongs to, before the next key comes.
  const nextCaret = useRef<number | null>(null)
  useLayoutEffect(() => {
    autosize(field.current)
    const end = nextCaret.current
    nextCaret.current = null
    if (end === null) return
    field.current?.setSelectionRange(end, end)
    setCaret(end)
  }, [text, writing.field])

  // Sent while a file is still on its way: the text stays in sight and goes with it.
  const [isHeld, setHeld] = useState(false)
  const go = () => {
    if ((!canSend && !isUploading) || isBlocked || isFilling.current) return
    if (isUploading) setHeld(true)
    else writing.send()
  }
  useLayoutEffect(() => {
    if (!isHeld || (isUploading && isOwnReply)) return
    setHeld(false)
    // Only the reply was waiting, and without a failed file it may not say what the agent meant.
    if (isOwnReply && !uploads.some(upload => upload.failure)) go()
  }, [isHeld, isUploading, isOwnReply])

  const put = (words: string, from: number, to: number) => {
    nextCaret.current = from + words.length
    setText(text.slice(0, from) + words + text.slice(to))
  }
  /** Puts in what only the node knows of the visitor. Until then nothing is sent; what is typed meanwhile stays. */
  const fill = async (canned: CannedView) => {
    if (!canned.text.includes('{{')) return
    const element = field.current
    isFilling.current = true
    const filled = await screen.desk.replies.expand(talk.session, canned)
    isFilling.current = false
    writing.update(current => {
      const at = current.indexOf(canned.text)
      if (at < 0) return current
      const end = at + canned.text.length
      if (element?.isConnected) {
        const { selectionStart } = element
        nextCaret.current = selectionStart < end ? selectionStart : selectionStart + filled.length - canned.text.length
      }
      return current.slice(0, at) + filled + current.slice(end)
    })
  }
  const pick = async ({ canned, macro, person }: Suggestion) => {
    if (!suggestions) return
    const { from, to } = suggestions
    if (person) put(`@${person.name} `, from, to)
    else if (canned) {
      put(canned.text, from, to)
      await fill(canned)
    } else if (macro) {
      put('', from, to)
      const isDone = await screen.desk.replies.runMacro(talk.session, macro)
      writing.setProblem(isDone ? null : 'write.no_macro')
      await talk.refresh()
    }
  }
  const insertReply = ({ entry, answer }: SuggestedReply) => {
    replacement.replace(answer, [entry])
    field.current?.focus()
  }
  /** For buttons that disappear when they are pressed. */
  const withFocus = (action: () => void) => () => {
    action()
    field.current?.focus()
  }
  const editLast = () => {
    const last = findLast(state.items, item => item.kind === 'message' && item.agent === me.agent && canEdit(item))
    if (last?.kind === 'message' && last.text) aim({ kind: 'edit', item: last })
    return last !== undefined
  }

  const onKeyDown = (event: KeyboardEvent) => {
    if (isComposing(event)) return
    // Escape must still leave the composer. Otherwise "Escape, N" would start typing a note into the reply.
    if (event.key === 'Escape') {
      replies?.close()
      assist.cancel()
    }
    if (suggestions && suggestions.choices.length > 0) {
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
      const choice = suggestions.choices[suggestions.at]
      if (step) suggestions.move(step)
      else if (choice && (isSendKey(event) || (event.key === 'Tab' && !choice.macro))) void pick(choice)
      else if (event.key === 'Escape') suggestions.close()
      else return
    } else if (replies && handleReplyKey(event, replies, insertReply)) event.preventDefault()
    else if (replacement.canUndo && isUndoKey(event)) replacement.undo()
    else if (isSendKey(event)) go()
    else if (event.key === 'ArrowUp' && text === '' && isOwnReply && !target) {
      if (!editLast()) return
    } else if (event.key === 'Escape' && target) aim(null)
    else return
    event.preventDefault()
    event.stopPropagation()
  }

  return (
    <form
      class={`compose ${isNote ? 'private' : ''}`}
      onSubmit={event => {
        event.preventDefault()
        go()
      }}
    >
      {suggestions && <SuggestionList has={suggestions} onPick={choice => void pick(choice)} />}
      {hasEmoji && (
        <EmojiPicker
          onPick={emoji => put(emoji, caret, field.current?.selectionEnd ?? caret)}
          onClose={() => {
            setEmoji(false)
            field.current?.focus()
          }}
        />
      )}
      {replies && <SuggestedReplyList replies={replies} onPick={insertReply} onHide={withFocus(replies.close)} />}
      {assist.call?.status === 'running' && (
        <AssistPreview text={assist.call.text} onCancel={withFocus(assist.cancel)} />
      )}
      <div class="modes">
        {(writing.canReply || writing.hasReply || !isNote) && (
          <button type="button" aria-pressed={!isNote} onClick={() => screen.write('reply')}>
            {say('write.reply')}
          </button>
        )}
        <button type="button" aria-pressed={isNote} onClick={() => screen.write('note')}>
          {say('write.note')}
        </button>
        {isNote && <span class="only-team">{say('write.private')}</span>}
      </div>
      {target && (
        <p class="target">
          <span class="cut">
            {isEditing ? say('act.editing') : say('act.replying', { name })}
            {!isEditing && <span dir="auto"> {plainTextOf(target.item).slice(0, 100)}</span>}
          </span>
          <button type="button" class="ib small" aria-label={say('cancel')} onClick={() => aim(null)}>
            <Icon path={close} size={14} />
          </button>
        </p>
      )}
      <Uploads uploads={uploads} talk={talk} previews={files.previews} />
      {writing.lostFiles.length > 0 && (
        <p class="target" role="alert">
          <span class="hint bad">
            {say('write.lost_files', { names: writing.lostFiles.map(name => sanitizeName(name)).join(', ') })}
          </span>
          <button type="button" class="ib small" aria-label={say('write.dismiss')} onClick={writing.dismissLostFiles}>
            <Icon path={close} size={14} />
          </button>
        </p>
      )}
      {files.isTooMany && uploads.length > 0 && <p class="hint bad">{say('file.many', { n: FILES_MAX })}</p>}
      {problem && (
        <p class="hint bad" role="alert">
          {say(problem)}
        </p>
      )}
      {isBlocked && (text !== '' || hasFile) && <BlockedReply writing={writing} canSend={canSend} />}
      <textarea
        // Each field has its own element, so undo history and input methods cannot carry text from one to another.
        key={writing.field}
        ref={field}
        rows={2}
        dir="auto"
        aria-label={label}
        placeholder={label}
        aria-autocomplete="list"
        aria-controls={listed?.choices.length ? 'suggestions' : undefined}
        aria-activedescendant={listed?.choices.length ? `suggestion-${listed.at}` : undefined}
        value={text}
        onInput={event => {
          setCaret(event.currentTarget.selectionStart)
          setText(event.currentTarget.value)
        }}
        onSelect={event => setCaret(event.currentTarget.selectionStart)}
        onPaste={files.paste}
        onKeyDown={onKeyDown}
      />
      <p class="sr" role="status">
        {listed && say('write.how_many', { n: listed.choices.length })}
        {replies && ` ${say('write.tab_inserts')}`}
      </p>
      <ReplacementBar replacement={replacement} onUndo={withFocus(replacement.undo)} />
      <div class="tools">
        {isOwnReply && (
          <button
            type="button"
            class="ib small"
            aria-label={say('file.add')}
            onClick={() => files.pick('', false, () => field.current?.focus())}
          >
            <Icon path={clip} size={16} />
          </button>
        )}
        <button
          type="button"
          class="ib small"
          aria-label={say('talk.emoji')}
          aria-expanded={hasEmoji}
          onClick={() => setEmoji(!hasEmoji)}
        >
          <Icon path={smile} size={16} />
        </button>
        {!isNote && (
          <button
            type="button"
            class={`ib small ${suggestions?.kind === 'canned' ? 'on' : ''}`}
            aria-label={say('write.canned')}
            onClick={() => {
              field.current?.focus()
              const isInWord = caret > 0 && !/\s/.test(text[caret - 1] ?? '')
              put(isInWord ? ' /' : '/', caret, caret)
            }}
          >
            <Icon path={bolt} size={16} />
          </button>
        )}
        <AssistMenu assist={assist} />
        <span class="gap room-left" role="status">
          {bytes > NEAR_END_BYTES &&
            (bytes > TEXT_BYTES_MAX
              ? say('talk.over', { n: bytes - TEXT_BYTES_MAX })
              : say('talk.left', { n: TEXT_BYTES_MAX - bytes }))}
        </span>
        <button
          type="submit"
          class={`btn small ${isNote ? 'add' : 'main'}`}
          aria-disabled={isBlocked || (!canSend && !isUploading)}
        >
          {say(isEditing ? 'write.save' : isNote ? 'write.add' : 'write.send')} <KeyHint of="↵" />
        </button>
      </div>
      {assist.call?.status === 'failed' && <AssistError detail={assist.call.detail} />}
    </form>
  )
}

/** Explains why a reply cannot be sent, and offers to reopen the conversation where that helps. */
function BlockedReply({ writing, canSend }: { writing: ComposerState; canSend: boolean }) {
  const say = useWords()
  const screen = useScreen()
  const canReopen = writing.field === 'reply' && (screen.can('reopen') || screen.can('begin'))
  return (
    <p class="hint blocked" role="alert">
      <span>{say(canReopen ? 'write.not_open' : 'write.not_assigned')}</span>
      {canReopen && (
        <button type="button" class="btn small" disabled={!canSend} onClick={() => void writing.reopenAndSend()}>
          {say('write.reopen_send')}
        </button>
      )}
    </p>
  )
}

const isUndoKey = ({ key, ctrlKey, metaKey, shiftKey }: KeyboardEvent) =>
  key === 'z' && (ctrlKey || metaKey) && !shiftKey

/** As high as its text, up to a limit. */
function autosize(element: HTMLTextAreaElement | null) {
  if (!element) return
  element.style.height = 'auto'
  element.style.height = `${Math.min(element.scrollHeight, LINES_PX_MAX)}px`
}
