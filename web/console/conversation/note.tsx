import { useRef, useState } from 'preact/hooks'
import type { Person } from '../../api/types.ts'
import { more, pen } from '../../ui/action-icons.ts'
import { BotAvatar } from '../../ui/bot.tsx'
import { useWords } from '../../ui/console-words.ts'
import { FileView } from '../../ui/file-view.tsx'
import { close } from '../../ui/icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { SendFailure } from '../../ui/send-failure.tsx'
import { AgentAvatar } from '../agent-avatar.tsx'
import type { Conversation } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { useScreen } from '../use-screen.ts'
import { NoteForm, SystemNote } from './lazy-parts.ts'
import { NoteText } from './note-text.tsx'

interface NoteProps {
  item: MessageItem
  conversation: Conversation
  people: readonly Person[]
  author: string
  time: string
  isMine: boolean
  isHighlighted: boolean
  isUnencrypted: boolean
}

/** A private note. Its author edits it in place, so its text never enters the composer. */
export function Note({ item, conversation, people, author, time, isMine, isHighlighted, isUnencrypted }: NoteProps) {
  const t = useWords()
  const root = useRef<HTMLLIElement>(null)
  const { drafts } = useScreen().desk
  const draftKey = `${conversation.session}/edit/${item.seq}`
  const [action, setAction] = useState<'edit' | 'delete' | null>(drafts.get(draftKey).edit ? 'edit' : null)
  const canChange = isMine && item.seq !== null && !item.isRecalled
  const isUnreadable = item.encryption === 'unreadable' && !item.isRecalled
  const content = { text: item.text, people, mentions: item.mentions }
  const plain = <NoteText {...content} />
  const done = () => {
    // Keep the focus on the note. If the composer got it, the agent might send private text to the visitor.
    if (root.current?.contains(document.activeElement)) root.current.focus()
    drafts.setEdit(draftKey, undefined)
    setAction(null)
  }
  return (
    <li
      ref={root}
      tabIndex={-1}
      class={`note ${isHighlighted ? 'highlighted' : ''}`}
      aria-current={isHighlighted || undefined}
    >
      {item.bot ? <BotAvatar size={24} /> : <AgentAvatar agent={item.agent} size={24} />}
      <div class="note-body">
        <p>
          <b dir="auto">{author}</b>{' '}
          <small>
            {t('conversation.private_note')} · {t('conversation.team_only')} · {time}
            {isUnencrypted && ` · ${t('e2e.plain')}`}
            {item.isEdited && !item.isRecalled && ` · ${t('chat.edited')}`}
          </small>
        </p>
        {item.isRecalled && <small>{t('note.deleted')}</small>}
        {isUnreadable && <small>{t('e2e.unreadable')}</small>}
        {item.text &&
          !isUnreadable &&
          action !== 'edit' &&
          (item.from === 'system' ? <SystemNote {...content} until={plain} /> : plain)}
        {item.files.length > 0 && (
          <div class="attachments">
            {item.files.map(file => (
              <FileView key={file.id} file={file} />
            ))}
          </div>
        )}
        {action && canChange && (
          <NoteForm
            item={item}
            conversation={conversation}
            people={people}
            draftKey={draftKey}
            isEdit={action === 'edit'}
            onDone={done}
          />
        )}
        {item.delivery === 'sending' && <small class="delayed">{t('chat.sending')}</small>}
        {item.delivery === 'failed' && <SendFailure class="meta" item={item} outbox={conversation} />}
      </div>
      {canChange && !action && (
        <MenuButton label={t('note.actions')} icon={more} buttonClass="icon-button small">
          {() => (
            <>
              {!item.encryption && !isUnencrypted && (
                <MenuItem icon={pen} onPick={() => setAction('edit')}>
                  {t('message.edit')}
                </MenuItem>
              )}
              <MenuItem icon={close} onPick={() => setAction('delete')}>
                {t('personal_reply.delete')}
              </MenuItem>
            </>
          )}
        </MenuButton>
      )}
    </li>
  )
}
