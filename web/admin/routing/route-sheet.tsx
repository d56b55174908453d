import { useState } from 'preact/hooks'
import { ConditionsEditor } from '../../ui/conditions/editor.tsx'
import { type Clause, clauseOf, conditionOf } from '../../ui/conditions/rows.ts'
import { Warning } from '../../ui/warning.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { parseList, type TeamSettings } from '../people/people-data.ts'
import { useFacts } from './facts.ts'
import type { Route } from './rules.ts'
import { useConditionWords } from './words.ts'

interface Props {
  route: Route
  isNew: boolean
  teams: readonly TeamSettings[]
  save: (route: Route) => Promise<unknown>
  onClose: () => void
}

export function RouteSheet({ route, isNew, teams, save, onClose }: Props) {
  const t = useConditionWords()
  const facts = useFacts('routes')
  const [initial] = useState(() => ({
    rows: (route.when ?? []).map(clauseOf),
    team: route.team ?? '',
    skills: (route.skills ?? []).join(', '),
    priority: String(route.priority ?? 0),
  }))
  const [rows, setRows] = useState<readonly Clause[]>(initial.rows)
  const [team, setTeam] = useState(initial.team)
  const [skills, setSkills] = useState(initial.skills)
  const [priority, setPriority] = useState(initial.priority)
  const isTeamGone = team !== '' && !teams.some(each => each.team === team)
  const isChanged =
    rows !== initial.rows || team !== initial.team || skills !== initial.skills || priority !== initial.priority
  return (
    <Sheet
      title={t(isNew ? 'routing.new_rule' : 'routing.edit_rule')}
      isWide
      onClose={onClose}
      isChanged={isChanged}
      save={() =>
        save({ when: rows.map(conditionOf), team: team || null, skills: parseList(skills), priority: Number(priority) })
      }
    >
      <ConditionsEditor clauses={rows} facts={facts} hint={t('routing.conditions_hint')} onChange={setRows} />
      <SelectField
        label={t('routing.team')}
        value={team}
        options={[
          ['', t('routing.default')],
          ...teams.map(each => [each.team, each.name] as const),
          ...(isTeamGone ? [[team, t('step.removed_team')] as const] : []),
        ]}
        onPick={setTeam}
      />
      {isTeamGone && <Warning>{t('step.team_is_gone')}</Warning>}
      <div class="two-columns">
        <TextField label={t('teammate.skills')} hint={t('routing.skills_hint')} value={skills} onText={setSkills} />
        <TextField
          label={t('routing.priority')}
          hint={t('routing.priority_hint')}
          type="number"
          min={0}
          max={255}
          value={priority}
          onText={setPriority}
        />
      </div>
    </Sheet>
  )
}
