import { check, down, moon, undo } from '../../ui/action-icons.ts'
import { bell, globe, keys, logout, person, shield, theme } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { switchLanguage } from '../../ui/language.ts'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { currentTheme, toggleTheme } from '../../ui/theme.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { hasSound, setSound } from '../notifications/sound.ts'
import { isSupervisor } from '../permissions.ts'
import { useDesk, useScreen } from '../use-screen.ts'

const STATES = ['online', 'busy', 'away'] as const
/** Each name is in its own language, so that an agent can find it in a console that they cannot read. */
const LANGUAGES = Object.entries({ en: 'English', 'zh-CN': '简体中文' })

/** Shows the signed-in agent and their status, and opens their menu. */
export function StatusMenu() {
  const t = useWords()
  const screen = useScreen()
  const { me, seat, site } = useDesk()
  // Undefined until the seats have loaded.
  const isOut = site?.seats.find(({ agent }) => agent === me.agent)?.out_of_office
  const isViewer = me.role === 'viewer'
  const state = t(isViewer ? 'seat.viewer' : isOut ? 'seat.out_of_office' : `seat.${seat}`)
  return (
    <MenuRoot
      class="seat"
      buttonClass="current-user"
      label={t('seat.label', { state })}
      button={
        <>
          <span class="user-avatar">
            <AgentAvatar agent={me.agent} size={24} />
            {!isViewer && <span class={`dot ${isOut ? 'away' : seat}`} />}
          </span>
          <span class="truncate" dir="auto">
            {me.name}
          </span>
          <span class="muted state">{state}</span>
          <Icon path={down} size={14} />
        </>
      }
    >
      {() => (
        <>
          {!isViewer &&
            STATES.map(each => (
              <button
                type="button"
                key={each}
                role="menuitemradio"
                aria-checked={each === seat}
                tabIndex={-1}
                onClick={() => void screen.desk.setSeat(each)}
              >
                <span class={`dot ${each}`} />
                <span class="two-lines">
                  {t(`seat.${each}`)}
                  <small>{t(`seat.${each}_hint`)}</small>
                </span>
                {each === seat && <Icon path={check} size={16} />}
              </button>
            ))}
          {!isViewer && isOut === false && (
            <MenuItem icon={moon} onPick={() => screen.open('outOfOffice')}>
              {t('seat.out_of_office')}
            </MenuItem>
          )}
          {isOut && (
            <MenuItem icon={undo} onPick={() => screen.desk.setOutOfOffice(false).catch(() => {})}>
              {t('seat.back')}
            </MenuItem>
          )}
          {!isViewer && <hr />}
          {!isViewer && (
            <MenuItem icon={bell} onPick={() => setSound(!hasSound())}>
              {t(hasSound() ? 'seat.mute' : 'seat.unmute')}
            </MenuItem>
          )}
          <MenuItem icon={person} onPick={() => screen.open('account')}>
            {t('profile.title')}
          </MenuItem>
          <MenuItem icon={theme} onPick={toggleTheme}>
            {t(currentTheme() === 'dark' ? 'action.light_mode' : 'action.dark_mode')}
          </MenuItem>
          {LANGUAGES.filter(([language]) => language !== t.language).map(([language, name]) => (
            <MenuItem key={language} icon={globe} onPick={() => switchLanguage(language)}>
              <span lang={language}>{name}</span>
            </MenuItem>
          ))}
          <MenuItem icon={keys} onPick={() => screen.open('shortcuts')}>
            {t('shortcuts.show_all')}
          </MenuItem>
          {isSupervisor(me.role) && (
            <MenuItem icon={shield} onPick={() => location.assign(`../admin/${location.search}`)}>
              {t(me.role === 'supervisor' ? 'action.reports' : 'action.admin')}
            </MenuItem>
          )}
          <MenuItem
            icon={logout}
            onPick={() => (screen.desk.drafts.unsentCount ? screen.open('signOut') : void screen.desk.logout())}
          >
            {t('sign_in.sign_out')}
          </MenuItem>
        </>
      )}
    </MenuRoot>
  )
}
