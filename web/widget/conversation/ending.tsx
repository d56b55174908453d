import type { ChatActions } from '../../protocol/actions.ts'
import { bubble, clock, mail, more, save, stop } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { useTranslator } from '../../ui/translator.ts'
import type { Translator } from '../../ui/words.ts'
import type { Transcript } from './use-transcript.ts'

/** What a conversation's header has behind "More". */
export function ConversationMenu(props: {
  chat: ChatActions
  transcript: Transcript
  isOver: boolean
  onEarlier: () => void
}) {
  const { chat, transcript, isOver, onEarlier } = props
  const say = useTranslator()
  return (
    <MenuButton label={say('more')} icon={more}>
      {() => (
        <>
          <MenuItem icon={save} onPick={() => transcript.save(fileName(say))}>
            {say('end.copy')}
          </MenuItem>
          <MenuItem icon={mail} onPick={transcript.mail}>
            {say('end.mail')}
          </MenuItem>
          <MenuItem icon={clock} onPick={onEarlier}>
            {say('home.earlier')}
          </MenuItem>
          {!isOver && (
            <MenuItem icon={stop} onPick={() => chat.endConversation()}>
              {say('end.now')}
            </MenuItem>
          )}
        </>
      )}
    </MenuButton>
  )
}

/** Below a conversation that is over. */
export function EndedActions({ transcript, onNew }: { transcript: Transcript; onNew: () => void }) {
  const say = useTranslator()
  return (
    <footer class="ended-actions">
      <button type="button" class="btn" onClick={() => transcript.save(fileName(say))}>
        <Icon path={save} size={16} />
        {say('end.copy')}
      </button>
      <button type="button" class="btn" onClick={onNew}>
        <Icon path={bubble} size={16} />
        {say('end.new')}
      </button>
    </footer>
  )
}

const fileName = (say: Translator) => `${say('end.file')} ${new Date().toISOString().slice(0, 10)}.html`
