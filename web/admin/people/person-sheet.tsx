import { useState } from 'preact/hooks'
import type { AgentView } from '../../api/types.ts'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { allOrNothing } from '../site/all-or-nothing.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { ChannelLimits } from './channel-limits.tsx'
import { nameOf } from './people.tsx'
import { canManage, type Desk, parseList, rankOf, seatBody, seatOf } from './people-data.ts'
import { SeatFields } from './seat-fields.tsx'
import { useAuthWords, withRevokedKeys } from './words.ts'

interface Props {
  person: AgentView
  desk: Desk
  address: { email: string | null; can_reset: boolean; sso_only: boolean } | undefined
  /** The names of the API keys that the teammate created. */
  keys: readonly string[]
  onClose: () => void
}

/** Edits a teammate's display name, email address, role and seat. */
export function PersonSheet({ person, desk, address, keys, onClose }: Props) {
  const t = useWords()
  const tAuth = useAuthWords()
  const site = useSite()
  const seat = seatOf(desk, person.agent)
  const initial = {
    displayName: person.display_name ?? '',
    email: address?.email ?? '',
    role: person.role,
    capacity: String(seat.capacity),
    teams: seat.teams,
    channels: seat.channels,
    skills: seat.skills.join(', '),
  }
  const [draft, setDraft] = useState(initial)
  const hasChanged = (...names: (keyof typeof draft)[]) =>
    names.some(name => JSON.stringify(draft[name]) !== JSON.stringify(initial[name]))
  const isMe = person.agent === site.me?.agent
  const isEmailEditable = canManage(site, person)
  const isResetOff = isEmailEditable && Boolean(address?.email) && !address?.can_reset && !address?.sso_only
  const save = async () => {
    const name = nameOf(person)
    const revoked = rankOf(draft.role) < rankOf('admin') ? keys : []
    const warning = isMe ? t('teammate.own_role_warning') : tAuth('teammate.role_warning')
    const question = {
      title: isMe ? t('teammate.own_role_confirm') : tAuth('teammate.role_confirm', { name }),
      text: withRevokedKeys(tAuth, warning, name, revoked),
      confirmLabel: t('action.save'),
      cancelLabel: t('cancel'),
    }
    if (hasChanged('role') && (isMe || revoked.length > 0) && !(await site.confirm(question))) return false
    const path = `agents/${person.agent}`
    // The new role may not have access to this page.
    const mustReload = isMe && hasChanged('role')
    await allOrNothing(site, mustReload ? [] : ['agents', 'desk', 'agent-emails', 'keys'], async undo => {
      const put = async (target: string, body: unknown, before: unknown) => {
        await site.api.write('PUT', target, body)
        undo('PUT', target, before)
      }
      if (hasChanged('displayName'))
        await put(`${path}/profile`, { name: draft.displayName.trim() || null }, { name: initial.displayName || null })
      if (hasChanged('capacity', 'teams', 'skills', 'channels')) {
        const { teams, capacity, skills, channels } = draft
        const next = { ...seat, teams, channels, capacity: Number(capacity), skills: parseList(skills) }
        await put(`seats/${person.agent}`, seatBody(next), seatBody(seat))
      }
      // Saving an unchanged address makes password resets work again.
      if (hasChanged('email') || isResetOff)
        await put(`${path}/email`, { email: draft.email.trim() || null }, { email: initial.email || null })
      // The role is saved last, because a new role can take away the permission for the other requests.
      if (hasChanged('role')) await site.api.write('PUT', `${path}/role`, { role: draft.role })
    })
    if (mustReload) {
      site.unsaved.clear()
      location.reload()
    }
    return true
  }
  return (
    <Sheet
      title={nameOf(person)}
      onClose={onClose}
      save={save}
      isChanged={hasChanged('displayName', 'email', 'role', 'capacity', 'teams', 'skills', 'channels')}
    >
      <TextField
        label={t('profile.display_name')}
        hint={t('teammate.display_name_hint')}
        maxLength={60}
        value={draft.displayName}
        onText={displayName => setDraft({ ...draft, displayName })}
      />
      <TextField
        label={t('teammate.email')}
        hint={t(
          !isEmailEditable ? 'teammate.email_self_managed' : isResetOff ? 'teammate.reset_off' : 'teammate.email_hint',
        )}
        type="email"
        maxLength={254}
        disabled={!isEmailEditable}
        value={draft.email}
        onText={email => setDraft({ ...draft, email })}
      />
      <SeatFields
        draft={draft}
        desk={desk}
        isPeer={!isMe && !canManage(site, person)}
        change={part => setDraft({ ...draft, ...part })}
      />
      {draft.role !== 'viewer' && (
        <ChannelLimits
          limits={draft.channels}
          isOpen={seat.channels.length > 0}
          onChange={channels => setDraft({ ...draft, channels })}
        />
      )}
    </Sheet>
  )
}
