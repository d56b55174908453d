import type { SiteResponse } from '../../api/schemas.ts'
import type { AgentView } from '../../api/types.ts'
import { mail, more, stop, undo } from '../../ui/action-icons.ts'
import { logout, shield, trash } from '../../ui/console-icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { link } from '../icons.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { emailLink, type LinkHandlers } from './emails.ts'
import { nameOf } from './people.tsx'
import { canManage, rankOf } from './people-data.ts'
import { useAuthWords, withRevokedKeys } from './words.ts'

interface Props extends LinkHandlers {
  person: AgentView
  act: (work: () => Promise<unknown>) => Promise<boolean>
  /** The teammate has an address, and the site can send email. */
  canEmail: boolean
  hasFactor: boolean
  /** The names of the API keys that the teammate created. */
  keys: readonly string[]
}

/** The menu of actions for a teammate's account. */
export function PersonMenu({ person, act, canEmail, hasFactor, keys, onLink, onSent }: Props) {
  const t = useWords()
  const tAuth = useAuthWords()
  const site = useSite()
  const name = nameOf(person)
  const path = `agents/${person.agent}`
  const isMe = person.agent === site.me?.agent
  const hasLowerRole = rankOf(person.role) < rankOf(site.role)
  const canCreateLink = !person.suspended && canManage(site, person)
  const createLink = async () => {
    const { link: created } = await site.write<SiteResponse<'MadeLink'>>('POST', `${path}/link`)
    onLink({ link: created })
  }
  /** These actions interrupt the teammate's work, so they need confirmation. */
  const confirmAndRun = async (title: string, text: string, confirmLabel: string, work: () => Promise<unknown>) => {
    if (await site.confirm({ title, text, confirmLabel, cancelLabel: t('cancel') })) await act(work)
  }
  const suspend = () => {
    const text = withRevokedKeys(tAuth, t('teammate.suspend_warning'), name, keys)
    return confirmAndRun(t('teammate.suspend_confirm', { name }), text, t('teammate.suspend'), () =>
      site.write('PUT', `${path}/suspended`, { suspended: true }, { changes: ['agents', 'desk', 'keys'] }),
    )
  }
  const remove = () => {
    const text = withRevokedKeys(tAuth, t('teammate.remove_warning'), name, keys)
    return confirmAndRun(t('confirm.remove', { name }), text, t('action.remove'), () =>
      site.write('DELETE', path, undefined, { changes: ['agents', 'desk', 'keys'] }),
    )
  }
  const signOutEverywhere = () =>
    confirmAndRun(t('teammate.logout_confirm', { name }), t('teammate.logout_warning'), t('sign_in.sign_out'), () =>
      site.write('DELETE', `${path}/logins`),
    )
  const resetFactors = () =>
    confirmAndRun(
      tAuth('teammate.reset_factors_confirm', { name }),
      tAuth('teammate.reset_factors_warning'),
      tAuth('teammate.reset_factors'),
      () => site.write('DELETE', `${path}/second-factors`, undefined, { changes: ['sign-in'] }),
    )
  const resetSignIn = () =>
    confirmAndRun(
      tAuth('teammate.reset_sign_in_confirm', { name }),
      tAuth('teammate.reset_sign_in_warning'),
      tAuth('teammate.reset_sign_in'),
      () => site.write('DELETE', `${path}/sign-in`, undefined, { changes: ['sign-in', 'agent-emails'] }),
    )
  return (
    <MenuButton icon={more} label={t('action.more_for', { name })} buttonClass="icon-button small">
      {() => (
        <>
          {canCreateLink && canEmail && (
            <MenuItem
              icon={mail}
              onPick={() => void act(() => emailLink(site, person.agent, t.language, { onSent, onLink }))}
            >
              {t('teammate.email_link')}
            </MenuItem>
          )}
          {canCreateLink && (
            <MenuItem icon={link} onPick={() => void act(createLink)}>
              {t('teammate.create_reset_link')}
            </MenuItem>
          )}
          {hasFactor && hasLowerRole && (
            <MenuItem icon={shield} onPick={() => void resetFactors()}>
              {tAuth('teammate.reset_factors')}
            </MenuItem>
          )}
          {hasLowerRole && (
            <MenuItem icon={shield} onPick={() => void resetSignIn()}>
              {tAuth('teammate.reset_sign_in')}
            </MenuItem>
          )}
          <MenuItem icon={logout} onPick={() => void signOutEverywhere()}>
            {t('teammate.logout')}
          </MenuItem>
          {!isMe && !person.suspended && (
            <MenuItem icon={stop} onPick={() => void suspend()}>
              {t('teammate.suspend')}
            </MenuItem>
          )}
          {person.suspended && (
            <MenuItem
              icon={undo}
              onPick={() => void act(() => site.write('PUT', `${path}/suspended`, { suspended: false }))}
            >
              {t('teammate.reactivate')}
            </MenuItem>
          )}
          {!isMe && (
            <MenuItem icon={trash} onPick={() => void remove()}>
              {t('action.remove')}
            </MenuItem>
          )}
        </>
      )}
    </MenuButton>
  )
}
