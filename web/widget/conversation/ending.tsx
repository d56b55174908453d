import { useEffect, useRef } from 'preact/hooks'
import type { HostState } from '../../protocol/host.ts'
import { bubble, clock, mail, more, pen, save, stop } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { useTranslator } from '../../ui/translator.ts'
import type { Translator } from '../../ui/words.ts'
import { preference, setPreference } from '../preferences.ts'
import type { Transcript } from './use-transcript.ts'
import { conversationWords } from './words.ts'

const BELL = 'M5 13.6V9a5 5 0 0 1 10 0v4.6l1.2 1.4H3.8ZM8.4 17.4h3.2'

/** The "More" menu in a conversation's header. */
export function ConversationMenu(props: {
  page: HostState
  transcript: Transcript
  hasEnded: boolean
  onEarlier: () => void
  hasEmail: boolean
  /** Null unless the visitor can add or change their address. */
  onChangeEmail: (() => void) | null
  onEnd: () => void
}) {
  const { transcript, hasEnded, onEarlier, onChangeEmail } = props
  const t = useTranslator()
  return (
    <MenuButton label={t('more')} icon={more}>
      {() => (
        <>
          <MenuItem icon={save} onPick={() => transcript.save(fileName(t))}>
            {t('end.transcript')}
          </MenuItem>
          {transcript.mail && (
            <MenuItem icon={mail} onPick={transcript.mail}>
              {t('end.mail')}
            </MenuItem>
          )}
          {onChangeEmail && (
            <MenuItem icon={pen} onPick={onChangeEmail}>
              {conversationWords(t)[props.hasEmail ? 'changeEmail' : 'addEmail']}
            </MenuItem>
          )}
          <MenuItem icon={BELL} onPick={() => setPreference('muted', preference('muted') ? '' : '1', props.page)}>
            {t(preference('muted') ? 'chat.unmute' : 'chat.mute')}
          </MenuItem>
          <MenuItem icon={clock} onPick={onEarlier}>
            {t('home.history')}
          </MenuItem>
          {!hasEnded && (
            <MenuItem icon={stop} onPick={props.onEnd}>
              {t('end.now')}
            </MenuItem>
          )}
        </>
      )}
    </MenuButton>
  )
}

/** Asks before the conversation is ended, because a visitor cannot reopen it. */
export function EndQuestion({ onEnd, onCancel }: { onEnd: () => void; onCancel: () => void }) {
  const t = useTranslator()
  const cancel = useRef<HTMLButtonElement>(null)
  useEffect(() => cancel.current?.focus(), [])
  return (
    <div
      class="ended-actions"
      role="alertdialog"
      aria-labelledby="end-question"
      onKeyDown={event => {
        if (event.key !== 'Escape') return
        // Otherwise the panel would close.
        event.stopPropagation()
        onCancel()
      }}
    >
      <p id="end-question">{conversationWords(t).endQuestion}</p>
      <button ref={cancel} type="button" class="btn" onClick={onCancel}>
        {t('cancel')}
      </button>
      <button type="button" class="btn primary" onClick={onEnd}>
        {t('end.now')}
      </button>
    </div>
  )
}

/** The buttons below a conversation that has ended. */
export function EndedActions({ transcript, onNew }: { transcript: Transcript; onNew: () => void }) {
  const t = useTranslator()
  return (
    <footer class="ended-actions">
      <button type="button" class="btn" onClick={() => transcript.save(fileName(t))}>
        <Icon path={save} size={16} />
        {t('end.transcript')}
      </button>
      <button type="button" class="btn" onClick={onNew}>
        <Icon path={bubble} size={16} />
        {t('end.new')}
      </button>
    </footer>
  )
}

/** Swedish dates have the ISO format, and unlike `toISOString` are in the visitor's time zone. */
export const fileName = (t: Translator) => `${t('end.file')} ${new Date().toLocaleDateString('sv')}.html`
