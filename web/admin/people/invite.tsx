import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { canSetEmail, emailLink, type LinkToCopy, saveEmail, useEmails } from './emails.ts'
import { type Desk, parseList } from './people-data.ts'
import { type SeatDraft, SeatFields } from './seat-fields.tsx'

interface Props {
  onClose: () => void
  onLink: (created: LinkToCopy, name: string) => void
  onSent: (address: string) => void
}

/** Adds a teammate, who then chooses a password through a link. */
export function Invite({ onClose, onLink, onSent }: Props) {
  const t = useWords()
  const site = useSite()
  const desk = useResource<Desk>('desk').value
  const [name, setName] = useState('')
  const [displayName, setDisplayName] = useState('')
  const [changes, setChanges] = useState<Partial<SeatDraft>>({})
  const draft: SeatDraft = {
    role: 'agent',
    capacity: String(desk?.default_capacity ?? ''),
    teams: [],
    skills: '',
    ...changes,
  }
  const [email, setEmail] = useState('')
  const [wantsEmail, setWantsEmail] = useState(true)
  const { canSend } = useEmails()
  const hasEmail = canSetEmail(site, draft.role) && email.trim() !== ''
  const isEmailed = hasEmail && canSend && wantsEmail
  // If a later request fails, the account already exists, so a retry repeats only the remaining requests.
  const [created, setCreated] = useState<{ agent: string; name: string } | null>(null)
  const invite = async () => {
    let agent = created?.name === name ? created.agent : null
    if (!agent) {
      agent = (await site.write<SiteResponse<'MadeAgent'>>('POST', 'agents', { name: name.trim(), role: draft.role }))
        .agent
      setCreated({ agent, name })
    }
    if (displayName.trim()) await site.write('PUT', `agents/${agent}/profile`, { name: displayName.trim() })
    if (draft.role !== 'viewer') {
      const { teams, capacity, skills } = draft
      const seat = { teams, skills: parseList(skills), ...(capacity !== '' && { capacity: Number(capacity) }) }
      await site.write('PUT', `seats/${agent}`, seat, { changes: ['desk'] })
    }
    if (hasEmail) await saveEmail(site, agent, email)
    // Waits until this sheet has closed.
    const showLink = (link: LinkToCopy) => void setTimeout(() => onLink(link, name.trim()))
    if (isEmailed) return emailLink(site, agent, t.language, { onSent, onLink: showLink })
    const { link } = await site.write<SiteResponse<'MadeLink'>>('POST', `agents/${agent}/link`)
    showLink({ link })
  }
  return (
    <Sheet
      title={t('teammate.invite')}
      submitLabel={t(isEmailed ? 'teammate.send_invite' : 'teammate.create_invite_link')}
      onClose={onClose}
      save={invite}
      isChanged={name !== ''}
    >
      <TextField
        label={t('teammate.username')}
        hint={t('teammate.username_hint')}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._@\-]+"
        value={name}
        onText={setName}
      />
      <TextField
        label={t('profile.display_name')}
        hint={t('teammate.display_name_hint')}
        maxLength={60}
        value={displayName}
        onText={setDisplayName}
      />
      {canSetEmail(site, draft.role) && (
        <TextField
          label={t('teammate.email')}
          hint={t(canSend ? 'teammate.email_hint' : 'teammate.email_off')}
          type="email"
          maxLength={254}
          value={email}
          onText={setEmail}
        />
      )}
      {hasEmail && canSend && (
        <Switch label={t('teammate.invite_by_email')} isOn={wantsEmail} onSwitch={setWantsEmail} />
      )}
      <SeatFields draft={draft} desk={desk} change={part => setChanges({ ...changes, ...part })} />
    </Sheet>
  )
}
