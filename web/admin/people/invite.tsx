import { useState } from 'preact/hooks'
import { Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { addTeammate, createLink } from './add-teammate.ts'
import { emailLink, type LinkToCopy, useEmails } from './emails.ts'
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
  const hasEmail = email.trim() !== ''
  const isEmailed = hasEmail && canSend && wantsEmail
  const invite = async () => {
    const { role, teams, capacity, skills } = draft
    const seat = { teams, skills: parseList(skills), ...(capacity !== '' && { capacity: Number(capacity) }) }
    const teammate = { name: name.trim(), displayName: displayName.trim(), email: email.trim(), role, seat }
    let link: LinkToCopy | undefined
    const keepLink = (created: LinkToCopy) => {
      link = created
    }
    await addTeammate(site, teammate, ['agents', 'desk', 'agent-emails'], async agent => {
      if (isEmailed) await emailLink(site, agent, t.language, { onSent, onLink: keepLink })
      else keepLink({ link: await createLink(site, agent) })
    })
    // Waits until this sheet has closed.
    setTimeout(() => link && onLink(link, teammate.name))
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
      <TextField
        label={t('teammate.email')}
        hint={t(canSend ? 'teammate.email_hint' : 'teammate.email_off')}
        type="email"
        maxLength={254}
        value={email}
        onText={setEmail}
      />
      {hasEmail && canSend && (
        <Switch label={t('teammate.invite_by_email')} isOn={wantsEmail} onSwitch={setWantsEmail} />
      )}
      <SeatFields draft={draft} desk={desk} change={part => setChanges({ ...changes, ...part })} />
    </Sheet>
  )
}
