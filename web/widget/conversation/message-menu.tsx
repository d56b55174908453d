import type { ChatActions } from '../../protocol/actions.ts'
import { canEdit, canRecall } from '../../protocol/message-changes.ts'
import type { MessageItem } from '../../protocol/state.ts'
import { more, pen, reply, undo } from '../../ui/action-icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { useTranslator } from '../../ui/translator.ts'
import type { Target } from './target.ts'

const REACTIONS = ['👍', '❤️', '😂', '🎉', '😮', '😢']

interface MessageMenuProps {
  item: MessageItem
  chat: ChatActions
  onTarget: (kind: Target['kind'], item: MessageItem) => void
}

/** The actions for a message. The button appears on hover, on focus, and after a tap on the message. */
export function MessageMenu({ item, chat, onTarget }: MessageMenuProps) {
  const t = useTranslator()
  const { seq } = item
  if (seq === null) return null
  const hasReacted = (emoji: string) => item.reactions.some(each => each.emoji === emoji && each.isMine)
  return (
    <MenuButton label={t('message.actions')} icon={more} class="message-menu">
      {() => (
        <>
          {item.from !== 'visitor' && (
            <div class="menu-emoji" role="presentation">
              {REACTIONS.map(emoji => (
                <button
                  type="button"
                  key={emoji}
                  role="menuitemcheckbox"
                  aria-checked={hasReacted(emoji)}
                  aria-label={t('message.react', { emoji })}
                  tabIndex={-1}
                  onClick={() => chat.react(seq, emoji, !hasReacted(emoji))}
                >
                  {emoji}
                </button>
              ))}
            </div>
          )}
          <MenuItem icon={reply} onPick={() => onTarget('reply', item)}>
            {t('message.reply')}
          </MenuItem>
          {item.text && !chat.state.isEncrypted && canEdit(item) && (
            <MenuItem icon={pen} onPick={() => onTarget('edit', item)}>
              {t('message.edit')}
            </MenuItem>
          )}
          {canRecall(item) && (
            <MenuItem icon={undo} onPick={() => chat.recall(seq)}>
              {t('message.recall')}
            </MenuItem>
          )}
        </>
      )}
    </MenuButton>
  )
}
