import type { SiteResponse } from '../../api/schemas.ts'
import type { AgentView } from '../../api/types.ts'
import { mail, more, stop, undo } from '../../ui/action-icons.ts'
import { logout, shield } from '../../ui/console-icons.ts'
import { close } from '../../ui/icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { link } from '../icons.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { emailLink } from './emails.ts'
import { nameOf } from './people.tsx'
import { rankOf } from './people-data.ts'
import { useAuthWords } from './words.ts'

interface Props {
  person: AgentView
  act: (work: () => Promise<unknown>) => Promise<boolean>
  /** The teammate has an address, and the site can send email. */
  canEmail: boolean
  hasFactor: boolean
  onLink: (link: string) => void
  onSent: (address: string) => void
}

/** The menu of actions for a teammate's account. */
export function PersonMenu({ person, act, canEmail, hasFactor, onLink, onSent }: Props) {
  const say = useWords()
  const sayAuth = useAuthWords()
  const site = useSite()
  const name = nameOf(person)
  const path = `agents/${person.agent}`
  const isMe = person.agent === site.me?.agent
  const hasLowerRole = rankOf(person.role) < rankOf(site.role)
  // The server creates links only for someone who has a lower role and is not suspended.
  const canCreateLink = !person.suspended && hasLowerRole
  const createLink = async () => {
    const { link: created } = await site.write<SiteResponse<'MadeLink'>>('POST', `${path}/link`)
    onLink(created)
  }
  /** These actions interrupt the teammate's work, so they need confirmation. */
  const confirmAndRun = async (title: string, text: string, confirmLabel: string, work: () => Promise<unknown>) => {
    if (await site.confirm({ title, text, confirmLabel, cancelLabel: say('cancel') })) await act(work)
  }
  const suspend = () =>
    confirmAndRun(say('who.suspend_ask', { name }), say('who.suspend_why'), say('who.suspend'), () =>
      site.write('PUT', `${path}/suspended`, { suspended: true }, { changes: ['agents', 'desk'] }),
    )
  const remove = () =>
    confirmAndRun(say('ask.remove', { name }), say('who.remove_why'), say('do.remove'), () =>
      site.write('DELETE', path, undefined, { changes: ['agents', 'desk'] }),
    )
  const endLogins = () =>
    confirmAndRun(say('who.logout_ask', { name }), say('who.logout_why'), say('in.out'), () =>
      site.write('DELETE', `${path}/logins`),
    )
  const resetFactors = () =>
    confirmAndRun(
      sayAuth('who.reset_factors_ask', { name }),
      sayAuth('who.reset_factors_why'),
      sayAuth('who.reset_factors'),
      () => site.write('DELETE', `${path}/second-factors`, undefined, { changes: ['sign-in'] }),
    )
  return (
    <MenuButton icon={more} label={say('do.more_of', { name })} buttonClass="ib small">
      {() => (
        <>
          {canCreateLink && canEmail && (
            <MenuItem
              icon={mail}
              onPick={() => void act(async () => onSent(await emailLink(site, person.agent, say.language)))}
            >
              {say('who.email_link')}
            </MenuItem>
          )}
          {canCreateLink && (
            <MenuItem icon={link} onPick={() => void act(createLink)}>
              {say('who.new_link')}
            </MenuItem>
          )}
          {hasFactor && hasLowerRole && (
            <MenuItem icon={shield} onPick={() => void resetFactors()}>
              {sayAuth('who.reset_factors')}
            </MenuItem>
          )}
          <MenuItem icon={logout} onPick={() => void endLogins()}>
            {say('who.logout')}
          </MenuItem>
          {!isMe && !person.suspended && (
            <MenuItem icon={stop} onPick={() => void suspend()}>
              {say('who.suspend')}
            </MenuItem>
          )}
          {person.suspended && (
            <MenuItem
              icon={undo}
              onPick={() => void act(() => site.write('PUT', `${path}/suspended`, { suspended: false }))}
            >
              {say('who.let_back')}
            </MenuItem>
          )}
          {!isMe && (
            <MenuItem icon={close} onPick={() => void remove()}>
              {say('do.remove')}
            </MenuItem>
          )}
        </>
      )}
    </MenuButton>
  )
}
