import type { Team } from '../protocol/state.ts'
import { useTranslator } from '../ui/translator.ts'
import './team-choice.css'

interface TeamChoiceProps {
  teams: readonly Team[]
  chosen: string | undefined
  onChoose: (team: string) => void
}

export function TeamChoice({ teams, chosen, onChoose }: TeamChoiceProps) {
  const t = useTranslator()
  return (
    <fieldset class="field team-choice">
      <legend class="label">{t('form.topic')}</legend>
      <div class="team-options">
        {teams.map(({ team, name }) => (
          <label key={team} class={team === chosen ? 'active' : ''}>
            <input type="radio" name="team" checked={team === chosen} onChange={() => onChoose(team)} />
            {name}
          </label>
        ))}
      </div>
    </fieldset>
  )
}
