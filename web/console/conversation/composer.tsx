import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { SuggestedReply } from '../../api/types.ts'
import { TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { canEdit } from '../../protocol/message-changes.ts'
import { clip, more, pen, smile } from '../../ui/action-icons.ts'
import { bolt, format, plus } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { hasCommandKey, isComposing, isSendKey, keyLabels } from '../../ui/keys.ts'
import { findLast } from '../../ui/list.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { toComposerText } from '../../ui/markdown-parser.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { byteLength } from '../../ui/sizes.ts'
import type { Conversation, ConversationState } from '../desk/conversation.ts'
import { hasRecipient } from '../desk/envelope.ts'
import { isEmailTicket, needsReopening } from '../desk/ownership.ts'
import { KeyHint } from '../key-hint.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import './composer.css'
import './email-composer.css'
import { FormatBar } from '../../ui/format/format-bar.tsx'
import { applyEdit, applyFormat, autosize, handleFormatKey } from '../../ui/format/text-field.ts'
import { ChatModes, EmailModes } from './composer-modes.tsx'
import { BlockedReply, ComposerProblems, TargetBar } from './composer-notices.tsx'
import {
  AssistError,
  AssistMenu,
  AssistPreview,
  EmailFields,
  EmojiPicker,
  MergedReply,
  ReplacementBar,
  ReplyWindow,
  SuggestedReplyList,
  SuggestionList,
  Uploads,
} from './lazy-parts.ts'
import { MentionHint } from './mention-hint.tsx'
import { sendAfterUploads } from './send-after-uploads.ts'
import type { Suggestion } from './suggest.ts'
import { useComposerAssist } from './use-composer-assist.ts'
import { useComposerFiles } from './use-composer-files.ts'
import { useComposerFocus } from './use-composer-focus.ts'
import { useComposerState } from './use-composer-state.ts'
import { useReplacement } from './use-replacement.ts'
import { handleReplyKey, useSuggestedReplies } from './use-suggested-replies.ts'
import { useSuggestions } from './use-suggestions.ts'
import { findUnfilled } from './variables.ts'

/** Above this size, the composer shows how far the text is from the limit. */
const COUNTER_FROM_BYTES = 15_000

interface ComposerProps {
  conversation: Conversation
  state: ConversationState
  name: string
  /** Opens the personal canned replies, or the form for a new one with this text. */
  onCanned: (text?: string) => void
}

/** The editor for a reply to the visitor, or for a private note. */
export function Composer({ conversation, state, name, onCanned }: ComposerProps) {
  const t = useWords()
  const screen = useScreen()
  const { me, people } = useDesk()
  const field = useRef<HTMLTextAreaElement>(null)
  const frame = useRef<HTMLDivElement>(null)
  const composer = useComposerState(conversation)
  const { mode, text, target, uploads, canAttach, canInvite, isBlocked, setText, selectTarget } = composer
  const [caret, setCaret] = useState(0)
  const [showsEmojiPicker, setShowsEmojiPicker] = useState(false)
  const [hasPreview, setPreview] = useState(false)
  const [showsFormatBar, setShowsFormatBar] = useState(false)
  const [wasFocused, setWasFocused] = useState(false)
  const [statusSlot, setStatusSlot] = useState<HTMLElement | null>(null)
  const isNote = composer.field === 'note'
  const link = state.view?.link
  const isEmailThread = isEmailTicket(state.view)
  const isEmail = isEmailThread && !isNote
  // A reply by email answers the newest email unless another one is named.
  const newest = findLast(state.items, item => item.kind === 'message')
  const showsTarget = target !== null && !(isEmail && target.item.seq === newest?.seq)
  const isEditing = composer.field === 'edit'
  const isOwnReply = composer.field === 'reply' && composer.canAnswer
  const suggestions = useSuggestions(state, text, caret, mode, isOwnReply)
  const replacement = useReplacement(composer)
  const assist = useComposerAssist(conversation, composer, replacement)
  const isAssisting = assist.call?.status === 'running'
  // The search for suggested replies sends the draft to the node.
  const canSearch = isOwnReply && conversation.isMine && state.isEncrypted === false
  const replies = useSuggestedReplies(state, text, canSearch && !suggestions && !replacement.current && !isAssisting)
  const listed = suggestions ?? replies
  // An email can go to someone other than the customer.
  const recipient = (isEmail && composer.envelope?.to?.join(', ')) || name
  const label = isNote
    ? t('composer.note_placeholder')
    : t(canInvite ? 'composer.start_placeholder' : 'composer.reply_placeholder', { name: recipient })
  const files = useComposerFiles(conversation, composer, field)
  const hasFile = uploads.some(upload => upload.state === 'done')
  const isUploading = uploads.some(upload => upload.state === 'uploading' || upload.state === 'waiting')
  const bytes = text.length > COUNTER_FROM_BYTES / 4 ? byteLength(text) : 0
  const unfilled = isNote ? null : findUnfilled(text)
  const isValid =
    bytes <= TEXT_BYTES_MAX &&
    !unfilled &&
    !(isEmail && uploads.some(upload => upload.failure)) &&
    (isNote || !state.unacceptedKey)
  const isComplete = isValid && (text.trim() !== '' || hasFile)
  const canSend = isComplete && (isNote || composer.isAddressed)
  const canResolve =
    isEmail &&
    composer.canAnswer &&
    !isBlocked &&
    (screen.desk.tickets.get(state.session)?.side ||
      [link?.address, ...composer.customerAddresses].some(address => hasRecipient(composer.envelope, address)))
  useComposerFocus(composer, assist, field)

  useLayoutEffect(() => autosize(field.current), [text, composer.field, wasFocused])
  // Popups open above the composer and must not leave the window.
  useLayoutEffect(() => {
    const box = isEmailThread ? frame.current : field.current?.form
    if (suggestions || showsEmojiPicker) box?.style.setProperty('--room-above', `${box.getBoundingClientRect().top}px`)
  })

  // If the agent sends during an upload, the text stays in the field and is sent when the upload finishes.
  const [pendingSend, setPendingSend] = useState<typeof composer.field | null>(null)
  const failedKeys = uploads.filter(upload => upload.failure).map(upload => upload.key)
  const failedBeforeSend = useRef(failedKeys)
  const resolvesAfterUpload = useRef(false)
  const submit = (thenResolve = false) => {
    if (unfilled) {
      field.current?.focus()
      return field.current?.setSelectionRange(unfilled.from, unfilled.to)
    }
    // Sending checks the recipients, because an address may still be in its field.
    if ((!(canInvite ? canSend : isComplete) && !isUploading) || isBlocked) return
    failedBeforeSend.current = failedKeys
    resolvesAfterUpload.current = thenResolve
    if (isUploading) setPendingSend(composer.field)
    else composer.send(thenResolve)
  }
  useLayoutEffect(() => {
    const isWaiting = pendingSend === composer.field && canAttach
    if (!pendingSend || (isWaiting && isUploading)) return
    setPendingSend(null)
    // Send only from the field that was waiting. If an upload has failed since, the text may not make sense alone.
    if (isWaiting && failedKeys.every(key => failedBeforeSend.current.includes(key)))
      submit(resolvesAfterUpload.current)
  }, [pendingSend, isUploading, composer.field, canAttach])
  const onLeave = useRef(() => {})
  onLeave.current = () => {
    const hasFailed = failedKeys.some(key => !failedBeforeSend.current.includes(key))
    if (pendingSend === mode && canAttach && isValid && !hasFailed)
      sendAfterUploads(conversation, screen.desk.drafts, mode, () => composer.send(resolvesAfterUpload.current))
  }
  useLayoutEffect(() => () => onLeave.current(), [])

  const insertText = (insert: string, from: number, to: number) => {
    const select = findUnfilled(insert)
    if (field.current) applyEdit(field.current, { from, to, insert, ...(select && { select }) })
  }
  const pick = async ({ text, macro, person }: Suggestion) => {
    if (!suggestions) return
    insertText(person ? `@${person.name} ` : macro ? '' : text, suggestions.from, suggestions.to)
    if (macro) await composer.runMacro(macro)
  }
  const insertReply = ({ entry, answer, agents_only }: SuggestedReply) => {
    if (agents_only) composer.addToNote(toComposerText(answer))
    else replacement.replace(toComposerText(answer), [entry])
    field.current?.focus()
  }
  /** Returns the focus to the field, for buttons that disappear when they are pressed. */
  const withFocus = (action: () => void) => () => {
    action()
    field.current?.focus()
  }
  const editLast = () => {
    const last = findLast(state.items, item => item.kind === 'message' && item.agent === me.agent && canEdit(item))
    if (last?.kind === 'message' && last.text) selectTarget({ kind: 'edit', item: last })
    return last !== undefined
  }

  const onKeyDown = (event: KeyboardEvent) => {
    if (isComposing(event)) return
    // Escape must still leave the composer. Otherwise "Escape, N" would start typing a note into the reply.
    if (event.key === 'Escape') {
      replies?.close()
      assist.cancel()
    }
    if (suggestions?.kind === 'macro' && suggestions.choices.length === 0) {
      // The command is mistyped, or the macros are loading. It can be sent as text once the list is closed.
      if (event.key === 'Escape') suggestions.close()
      else if (!isSendKey(event) && !handleFormatKey(event, isEmail)) return
    } else if (suggestions && suggestions.choices.length > 0) {
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
      const choice = suggestions.choices[suggestions.at]
      if (step) suggestions.move(step)
      else if (choice && (isSendKey(event) || (event.key === 'Tab' && !choice.macro))) void pick(choice)
      else if (event.key === 'Escape') suggestions.close()
      else if (!handleFormatKey(event)) return
    } else if (replies && handleReplyKey(event, replies, insertReply)) event.preventDefault()
    else if (replacement.canUndo && isUndoKey(event)) replacement.undo()
    else if (isSendKey(event) && (!isEmail || hasCommandKey(event))) submit()
    else if (event.key === 'ArrowUp' && text === '' && isOwnReply && !target && !link && !state.isEncrypted) {
      if (!editLast()) return
    } else if (event.key === 'Escape' && showsTarget) selectTarget(null)
    else if (!handleFormatKey(event, isEmail)) return
    event.preventDefault()
    event.stopPropagation()
  }

  const formatBar = (
    <FormatBar
      onFormat={chosen => field.current && applyFormat(field.current, chosen)}
      hasPreview={hasPreview}
      onPreview={setPreview}
    />
  )
  const isSendDisabled = isBlocked || (!canSend && !isUploading)
  const sendLabel = composer.teammateReply || composer.newEmail ? 'composer.send_anyway' : 'composer.send'
  const form = (
    <form
      class={`composer ${isNote ? 'private' : ''}`}
      onSubmit={event => {
        event.preventDefault()
        submit()
      }}
    >
      {suggestions && <SuggestionList suggestions={suggestions} onPick={choice => void pick(choice)} />}
      {showsEmojiPicker && (
        <EmojiPicker
          onPick={emoji => {
            setShowsEmojiPicker(false)
            insertText(emoji, field.current?.selectionStart ?? 0, field.current?.selectionEnd ?? 0)
          }}
          onClose={() => {
            setShowsEmojiPicker(false)
            field.current?.focus()
          }}
        />
      )}
      {replies && <SuggestedReplyList replies={replies} onPick={insertReply} onHide={withFocus(replies.close)} />}
      {assist.call?.status === 'running' && (
        <AssistPreview text={assist.call.text} onCancel={withFocus(assist.cancel)} />
      )}
      {!isEmailThread && <ChatModes composer={composer}>{formatBar}</ChatModes>}
      {showsTarget && <TargetBar composer={composer} name={recipient} />}
      <Uploads uploads={uploads} conversation={conversation} previews={files.previews} />
      {pendingSend && (
        <p class="hint" role="status">
          {t('composer.waiting_for_upload')}
        </p>
      )}
      <ComposerProblems
        composer={composer}
        hasTooManyFiles={files.isTooMany && uploads.length > 0}
        unfilled={unfilled?.variable}
      />
      {isBlocked &&
        (text !== '' || hasFile) &&
        (composer.isMerged && !isEditing ? (
          <MergedReply conversation={conversation} target={composer.mergeTarget} />
        ) : (
          <BlockedReply composer={composer} canSend={canSend} />
        ))}
      <textarea
        // Each field has its own element, so undo history and input methods cannot carry text from one to another.
        key={composer.field}
        ref={field}
        rows={isEmailThread ? 1 : 2}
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
        onKeyUp={event => setCaret(event.currentTarget.selectionStart)}
        onClick={event => setCaret(event.currentTarget.selectionStart)}
        onFocus={() => setWasFocused(true)}
        onPaste={files.paste}
        onKeyDown={onKeyDown}
      />
      {isEmail && composer.canAnswer && !conversation.isMine && (
        <p class="hint wide-only">{t(needsReopening(state.view) ? 'composer.reopens' : 'composer.assigns_to_you')}</p>
      )}
      {hasPreview && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard
        <section class="composer-preview" aria-label={t('format.preview')} tabIndex={0}>
          {text.trim() ? <Markdown text={text.trim()} isTyped /> : <p class="hint">{t('format.empty')}</p>}
        </section>
      )}
      {isNote && <MentionHint text={suggestions ? text.slice(0, suggestions.from) : text} people={people} />}
      <p class="sr-only" role="status">
        {listed && t('composer.suggestion_count', { n: listed.choices.length })}
        {replies && ` ${t('composer.tab_hint')}`}
      </p>
      <ReplacementBar replacement={replacement} onUndo={withFocus(replacement.undo)} />
      {showsFormatBar && formatBar}
      <div class="tools">
        {isEmailThread && (
          <button
            type="button"
            class={`icon-button small wide-only ${showsFormatBar ? 'active' : ''}`}
            aria-label={t('format.title')}
            aria-expanded={showsFormatBar}
            onClick={withFocus(() => setShowsFormatBar(!showsFormatBar))}
          >
            <Icon path={format} size={16} />
          </button>
        )}
        {canAttach && (
          <button
            type="button"
            class="icon-button small"
            aria-label={t('file.add')}
            onClick={() => files.pick('', false, () => field.current?.focus())}
          >
            <Icon path={clip} size={16} />
          </button>
        )}
        <button
          type="button"
          class={`icon-button small ${isEmailThread ? 'wide-only' : ''}`}
          aria-label={t('chat.emoji')}
          aria-expanded={showsEmojiPicker}
          onClick={() => setShowsEmojiPicker(!showsEmojiPicker)}
        >
          <Icon path={smile} size={16} />
        </button>
        {!isNote && (
          <button
            type="button"
            class={`icon-button small ${suggestions?.kind === 'canned' ? 'active' : ''}`}
            aria-label={t('composer.canned')}
            onClick={() => {
              const isInWord = caret > 0 && !/\s/.test(text[caret - 1] ?? '')
              insertText(isInWord ? ' /' : '/', caret, caret)
            }}
          >
            <Icon path={bolt} size={16} />
          </button>
        )}
        {!isNote && (
          <MenuButton icon={more} label={t('personal_reply.menu')} buttonClass="icon-button small">
            {() => (
              <>
                <MenuItem icon={plus} isDisabled={!text.trim()} onPick={() => onCanned(text.trim())}>
                  {t('personal_reply.save_as')}
                </MenuItem>
                <MenuItem icon={pen} onPick={() => onCanned()}>
                  {t('personal_reply.title')}
                </MenuItem>
              </>
            )}
          </MenuButton>
        )}
        <AssistMenu assist={assist} />
        <span class="spacer chars-left" role="status">
          {bytes > COUNTER_FROM_BYTES &&
            (bytes > TEXT_BYTES_MAX
              ? t('chat.chars_over', { n: bytes - TEXT_BYTES_MAX })
              : t('chat.chars_left', { n: TEXT_BYTES_MAX - bytes }))}
        </span>
        {isEmail && <span ref={setStatusSlot} class="envelope-status" />}
        {canResolve && (
          <button
            type="button"
            class="btn small"
            aria-disabled={isSendDisabled}
            // The second click of a double click would send the next ticket's draft.
            onClick={() => screen.hasJustAdvanced('conversation') || submit(true)}
          >
            {t('composer.send_and_resolve')}
          </button>
        )}
        <button type="submit" class={`btn small ${isNote ? 'add' : 'primary'}`} aria-disabled={isSendDisabled}>
          {t(isEditing ? 'composer.save' : isNote ? 'composer.add_note' : sendLabel)}{' '}
          <KeyHint of={isEmail ? `${keyLabels('ctrl')[0]} ↵` : '↵'} />
        </button>
      </div>
      {assist.call?.status === 'failed' && <AssistError detail={assist.call.detail} />}
    </form>
  )
  const isIdle = !wasFocused && !isNote && !composer.hasReply && !target
  return (
    <>
      {link && !(isEmailThread && isNote) && (
        <ReplyWindow
          conversation={conversation}
          link={link}
          text={isNote ? '' : text}
          hasFields={isEmail && composer.hasEmailFields}
        />
      )}
      <div
        ref={frame}
        class={isEmailThread ? `email-composer ${isNote ? 'private' : ''} ${isIdle ? 'is-idle' : ''}` : 'chat-composer'}
      >
        {isEmailThread && (
          <EmailModes composer={composer}>
            <EmailFields
              conversation={conversation}
              composer={composer}
              name={name}
              statusSlot={statusSlot}
              onType={() => setPendingSend(null)}
            />
          </EmailModes>
        )}
        {form}
      </div>
      {files.isOver && <p class="drop-zone">{t(isNote ? 'note.drop_files' : 'file.drop')}</p>}
    </>
  )
}

const isUndoKey = ({ key, ctrlKey, metaKey, shiftKey }: KeyboardEvent) =>
  key === 'z' && (ctrlKey || metaKey) && !shiftKey
