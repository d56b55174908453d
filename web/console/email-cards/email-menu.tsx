import { more } from '../../ui/action-icons.ts'
import { bolt, globe, inbox } from '../../ui/console-icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { useCardWords } from './words.ts'

/** False if the email does not have this action. */
type Action = false | (() => void)

/** The rarer actions of an email. It is absent if there are none. */
export function EmailMenu({ onTranslate, onSave, onMove }: Record<'onTranslate' | 'onSave' | 'onMove', Action>) {
  const t = useCardWords()
  if (!onTranslate && !onSave && !onMove) return null
  const item = (icon: string, label: string, action: Action) =>
    action && (
      <MenuItem icon={icon} onPick={action}>
        {label}
      </MenuItem>
    )
  return (
    <MenuButton label={t('message.actions')} icon={more} class="message-menu">
      {() => (
        <>
          {item(globe, t('assist.translate_message'), onTranslate)}
          {item(bolt, t('personal_reply.save_as'), onSave)}
          {item(inbox, t('email_card.move'), onMove)}
        </>
      )}
    </MenuButton>
  )
}
