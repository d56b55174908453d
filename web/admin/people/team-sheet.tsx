import { useState } from 'preact/hooks'
import type { MacroView, Person } from '../../api/types.ts'
import { isSameName } from '../../ui/find-text.ts'
import type { Rule } from '../automation/rule.ts'
import { CheckboxGroup, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { stepOf } from '../replies/step.ts'
import type { Rules } from '../routing/rules.ts'
import { allOrNothing } from '../site/all-or-nothing.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type Desk, newTeamId, seatOf, type TeamSettings } from './people-data.ts'

interface Props {
  /** For a new team, the `team` ID is empty. */
  team: TeamSettings
  desk: Desk
  people: readonly Person[]
  onClose: () => void
}

const DEFAULT_ACCEPT_S = 30

export function TeamSheet({ team, desk, people, onClose }: Props) {
  const t = useWords()
  const site = useSite()
  const [draft, setDraft] = useState(team)
  const initial = desk.seats.filter(seat => seat.teams.includes(team.team)).map(({ agent }) => agent)
  const [members, setMembers] = useState<readonly string[]>(initial)
  const removeWarning = useRemoveWarning(team.team)
  const change = (part: Partial<TeamSettings>) => setDraft({ ...draft, ...part })
  const save = () =>
    allOrNothing(site, ['desk'], async undo => {
      const id = team.team || newTeamId(desk.teams, Date.now())
      const bodyOf = ({ name, accept_s, helps, shares }: TeamSettings) => ({
        name: name.trim(),
        accept_s,
        helps,
        shares,
      })
      await site.api.write('PUT', `teams/${id}`, bodyOf(draft))
      if (team.team) undo('PUT', `teams/${id}`, bodyOf(team))
      else undo('DELETE', `teams/${id}`)
      const changedMembers = people.filter(({ agent }) => initial.includes(agent) !== members.includes(agent))
      for (const { agent } of changedMembers) {
        const before = seatOf(desk, agent).teams
        const teams = members.includes(agent) ? [...before, id] : before.filter(each => each !== id)
        await site.api.write('PUT', `seats/${agent}`, { teams })
        undo('PUT', `seats/${agent}`, { teams: before })
      }
    })
  const remove = async () => {
    const question = { title: t('confirm.remove', { name: team.name }), text: removeWarning }
    if (!(await site.confirm({ ...question, confirmLabel: t('action.remove'), cancelLabel: t('cancel') }))) return
    await site.write('DELETE', `teams/${team.team}`, undefined, { changes: ['desk', 'rules'] })
    onClose()
  }
  const isTaken =
    draft.name !== team.name && desk.teams.some(each => each.team !== team.team && isSameName(each.name, draft.name))
  const isChanged = draft !== team || members !== initial
  return (
    <Sheet
      title={team.name || t('team.new_title')}
      onClose={onClose}
      save={save}
      isChanged={isChanged && draft.name !== ''}
    >
      <TextField
        label={t('common.name')}
        hint={t('team.name_hint')}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxLength={80}
        value={draft.name}
        onText={name => change({ name })}
      />
      <CheckboxGroup
        label={t('tab.people')}
        options={people
          .filter(({ role, suspended }) => role !== 'viewer' && !suspended)
          .map(({ agent, name }) => [agent, name] as const)}
        chosen={members}
        onChange={setMembers}
      />
      <Switch
        label={t('team.require_accept')}
        hint={t('team.require_accept_hint')}
        isOn={draft.accept_s > 0}
        onSwitch={isOn => change({ accept_s: isOn ? DEFAULT_ACCEPT_S : 0 })}
      />
      {draft.accept_s > 0 && (
        <TextField
          label={t('team.accept_s')}
          type="number"
          min={1}
          max={3600}
          value={String(draft.accept_s)}
          onText={text => change({ accept_s: Number(text) })}
        />
      )}
      <Switch label={t('team.receives_unrouted')} isOn={draft.shares} onSwitch={shares => change({ shares })} />
      <Switch label={t('team.takes_overflow')} isOn={draft.helps} onSwitch={helps => change({ helps })} />
      {team.team && (
        <button type="button" class="btn ghost danger align-start" onClick={() => void remove()}>
          {t('team.remove')}
        </button>
      )}
    </Sheet>
  )
}

/** Says what removing a team does, and names the routing rules, automation rules and macros that transfer to it. */
function useRemoveWarning(team: string): string {
  const t = useWords()
  const routes = useResource<Rules>(team ? 'rules' : null).value?.routes ?? []
  const rules = useResource<{ automations: readonly Rule[] }>(team ? 'automations' : null).value?.automations ?? []
  const macros = useResource<{ macros: readonly MacroView[] }>(team ? 'macros' : null).value?.macros ?? []
  const transfersToTeam = ({ actions }: Rule | MacroView) =>
    actions.map(stepOf).some(({ kind, text }) => kind === 'transfer' && text === team)
  const users = [
    ...routes.flatMap((route, index) => (route.team === team ? [t('team.used_by_route', { n: index + 1 })] : [])),
    ...rules.filter(transfersToTeam).map(({ name }) => t('team.used_by_automations', { name })),
    ...macros.filter(transfersToTeam).map(({ name }) => t('team.used_by_macros', { name })),
  ]
  const warning = t('team.remove_warning')
  if (users.length === 0) return warning
  return t('team.remove_used', { warning, users: new Intl.ListFormat(t.locale).format(users) })
}
