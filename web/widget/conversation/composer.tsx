import type { RefObject } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type ChatActions, FILES_MAX } from '../../protocol/actions.ts'
import type { HostState } from '../../protocol/host.ts'
import { canEdit } from '../../protocol/message-changes.ts'
import type { ChatState } from '../../protocol/state.ts'
import { camera, clip, file, image, send as sendIcon, smile } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { isComposing, isSendKey } from '../../ui/keys.ts'
import { lazy } from '../../ui/lazy.tsx'
import { plainTextOf } from '../../ui/markdown-parser.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { useTranslator } from '../../ui/translator.ts'
import { VoiceRecorder } from '../../ui/voice-recorder.tsx'
import { agentName } from '../agent-name.ts'
import { takesFocus } from '../focus.ts'
import { SuggestionList } from '../suggestions/suggestion-list.tsx'
import { useSuggestions } from '../suggestions/use-suggestions.ts'
import './composer.css'
import type { Files } from '../../ui/use-files.ts'
import { remainingChars } from './draft.ts'
import type { Target } from './target.ts'
import { Uploads } from './uploads.tsx'

const EmojiPicker = lazy(() => import('../../ui/emoji-picker.tsx').then(module => module.EmojiPicker))

interface ComposerProps {
  field: RefObject<HTMLTextAreaElement | null>
  state: ChatState
  chat: ChatActions
  page: HostState
  files: Files
  target: Target | null
  onTarget: (target: Target | null) => void
}

export function Composer({ field, state, chat, page, files, target, onTarget }: ComposerProps) {
  const t = useTranslator()
  const edited = target?.kind === 'edit' ? target.item : null
  const [isEmojiOpen, setEmojiOpen] = useState(false)
  const text = target && edited ? target.text : state.draft
  const setText = (next: string) => (target && edited ? onTarget({ ...target, text: next }) : chat.typing(next))

  const uploads = edited ? [] : state.uploads.filter(upload => upload.state !== 'failed')
  const remaining = remainingChars(text)
  const canSend = (text.trim() !== '' || uploads.length > 0) && (remaining === null || remaining >= 0)
  // If the visitor sends during an upload, the text stays in the field and is sent when the upload finishes.
  const isSendPending = !edited && state.isSendPending === true
  const isWithAgents = state.conversation?.state === 'open' || state.conversation?.state === 'waiting'
  const canSuggest = state.site.appearance.suggestions === true && !isWithAgents && !target && uploads.length === 0
  const suggestions = useSuggestions(chat, text, canSuggest)

  useEffect(() => {
    if (takesFocus(page) && !page.isFullScreen) field.current?.focus()
  }, [page.view, page.isFullScreen])
  useLayoutEffect(() => autosize(field.current), [text])

  const send = () => {
    if (!canSend) return
    if (edited) {
      if (edited.seq === null || text.trim() === edited.text) return onTarget(null)
      if (canEdit(edited)) {
        chat.edit(edited.seq, text.trim())
        return onTarget(null)
      }
      // The node would refuse the edit by now, so the text joins the draft as a reply to the message.
      chat.typing([text, state.draft].filter(Boolean).join('\n'))
      onTarget({ kind: 'reply', item: edited, text: '' })
    } else {
      const replyTo = target?.item.seq ?? undefined
      const keys = uploads.map(upload => upload.key)
      if (chat.send(text.trim(), { files: keys, ...(replyTo && { replyTo }) })) onTarget(null)
    }
  }
  const wasSendPending = useRef(false)
  useEffect(() => {
    const wasSent = wasSendPending.current && !edited && !text && uploads.length === 0
    if (wasSent) onTarget(null)
    wasSendPending.current = isSendPending
  }, [isSendPending])

  const insert = (emoji: string) => {
    const { selectionStart = text.length, selectionEnd = text.length } = field.current ?? {}
    setText(text.slice(0, selectionStart) + emoji + text.slice(selectionEnd))
    const caret = selectionStart + emoji.length
    requestAnimationFrame(() => field.current?.setSelectionRange(caret, caret))
  }

  return (
    <form
      class="composer"
      onSubmit={event => {
        event.preventDefault()
        send()
      }}
    >
      {isEmojiOpen && (
        <EmojiPicker
          onPick={insert}
          onClose={() => {
            setEmojiOpen(false)
            field.current?.focus()
          }}
        />
      )}
      {target && (
        <p class="reply-target">
          <span class="truncate">
            {target.kind === 'edit'
              ? t('message.editing')
              : t('message.replying', {
                  name: target.item.from === 'visitor' ? t('chat.you') : agentName(target.item.agent, state.site, t),
                })}
            {target.kind === 'reply' && <span dir="auto"> {plainTextOf(target.item).slice(0, 100)}</span>}
          </span>
          <button type="button" class="icon-button small" aria-label={t('cancel')} onClick={() => onTarget(null)}>
            <Icon path={close} size={14} />
          </button>
        </p>
      )}
      <Uploads uploads={uploads} chat={chat} previews={files.previews} />
      {files.isTooMany && uploads.length > 0 && <p class="hint error">{t('file.many', { n: FILES_MAX })}</p>}
      {canSuggest && <SuggestionList {...suggestions} />}
      <textarea
        {...suggestions.fieldProps}
        ref={field}
        rows={1}
        dir="auto"
        enterkeyhint="send"
        aria-label={t('chat.placeholder')}
        placeholder={t('chat.placeholder')}
        value={text}
        onInput={event => setText(event.currentTarget.value)}
        onPaste={files.paste}
        onKeyDown={event => {
          if (suggestions.handleKey(event)) return
          if (isSendKey(event)) {
            event.preventDefault()
            send()
          } else if (event.key === 'Escape' && target && !isComposing(event)) {
            event.stopPropagation()
            onTarget(null)
          }
        }}
      />
      <div class="tools">
        {!edited && <Attach files={files} />}
        <button
          type="button"
          class={`icon-button ${isEmojiOpen ? 'active' : ''}`}
          aria-label={t('chat.emoji')}
          aria-expanded={isEmojiOpen}
          onClick={() => setEmojiOpen(!isEmojiOpen)}
        >
          <Icon path={smile} />
        </button>
        {!edited && uploads.length < FILES_MAX && (
          <VoiceRecorder onRecorded={file => chat.upload(file)} isHidden={page.view !== 'open'} />
        )}
        <span class="spacer" role="status">
          {remaining !== null && (
            <span class={`hint ${remaining < 0 ? 'error' : ''}`}>
              {t(remaining < 0 ? 'chat.chars_over' : 'chat.chars_left', { n: Math.abs(remaining) })}
            </span>
          )}
          {isSendPending && <span class="hint">{t('chat.sending')}</span>}
        </span>
        <button
          type="submit"
          class="icon-button send"
          aria-label={t('chat.send')}
          aria-disabled={!canSend || isSendPending}
        >
          <Icon path={sendIcon} />
        </button>
      </div>
    </form>
  )
}

/** Opens the file dialog. On a touch screen it opens a menu instead, which also offers the camera. */
function Attach({ files }: { files: Files }) {
  const t = useTranslator()
  if (!matchMedia('(pointer: coarse)').matches) {
    return (
      <button type="button" class="icon-button" aria-label={t('file.add')} onClick={() => files.pick()}>
        <Icon path={clip} />
      </button>
    )
  }
  return (
    <MenuButton label={t('file.add')} icon={clip}>
      {() => (
        <>
          <MenuItem icon={camera} onPick={() => files.pick('image/*', true)}>
            {t('file.photo')}
          </MenuItem>
          <MenuItem icon={image} onPick={() => files.pick('image/*')}>
            {t('file.picture')}
          </MenuItem>
          <MenuItem icon={file} onPick={() => files.pick()}>
            {t('file.file')}
          </MenuItem>
        </>
      )}
    </MenuButton>
  )
}

/** Makes the field as high as its text. The style sheet limits the height. */
function autosize(field: HTMLTextAreaElement | null) {
  if (!field) return
  field.style.height = 'auto'
  field.style.height = `${field.scrollHeight}px`
}
