import type { Role } from '../../api/types.ts'
import { CheckboxGroup, SelectField, TextField } from '../components/form.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type Desk, ROLES, rankOf } from './people-data.ts'

export interface SeatDraft {
  role: Role
  capacity: string
  teams: readonly string[]
  /** A comma-separated list. */
  skills: string
}

interface Props {
  draft: SeatDraft
  desk: Desk | null
  /** The teammate has the same role as the current user, so the server refuses to lower it. */
  isPeer?: boolean
  change: (part: Partial<SeatDraft>) => void
}

/** Edits a teammate's role, and the settings that decide which conversations they get. */
export function SeatFields({ draft, desk, isPeer, change }: Props) {
  const t = useWords()
  const site = useSite()
  const roles = isPeer ? [draft.role] : ROLES.filter(role => rankOf(role) <= rankOf(site.role))
  return (
    <>
      <SelectField
        label={t('teammate.role')}
        hint={t(isPeer ? 'teammate.same_role' : `role.${draft.role}_hint`)}
        value={draft.role}
        options={roles.map(role => [role, t(`role.${role}`)] as const)}
        onPick={role => change({ role })}
      />
      {draft.role !== 'viewer' && (
        <>
          <TextField
            label={t('teammate.capacity')}
            type="number"
            min={0}
            max={10000}
            required
            value={draft.capacity}
            onText={capacity => change({ capacity })}
          />
          {desk && desk.teams.length > 0 && (
            <CheckboxGroup
              label={t('inbox.teams')}
              options={desk.teams.map(({ team, name }) => [team, name] as const)}
              chosen={draft.teams}
              onChange={teams => change({ teams })}
            />
          )}
          <TextField
            label={t('teammate.skills')}
            hint={t('teammate.skills_hint')}
            value={draft.skills}
            onText={skills => change({ skills })}
          />
        </>
      )}
    </>
  )
}
