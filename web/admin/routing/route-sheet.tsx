import { useState } from 'preact/hooks'
import type { AttributeView } from '../../api/types.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { parseList, type TeamSettings } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { useFactName } from './fact-names.ts'
import { type Condition, type ConditionOperator, operatorOf, type Route } from './rules.ts'

interface Props {
  route: Route
  isNew: boolean
  teams: readonly TeamSettings[]
  save: (route: Route) => Promise<unknown>
  onClose: () => void
}

interface Row {
  fact: string
  test: ConditionOperator
  text: string
}

const FACTS = ['language', 'country', 'channel', 'email', 'name']

const rowOf = (condition: Condition): Row => ({
  fact: condition.fact,
  test: operatorOf(condition),
  text: condition.is?.join(', ') ?? condition.starts_with ?? condition.contains ?? '',
})
const conditionOf = ({ fact, test, text }: Row): Condition => ({
  fact: fact.trim(),
  [test]: test === 'is' ? parseList(text) : text,
})

export function RouteSheet({ route, isNew, teams, save, onClose }: Props) {
  const say = useWords()
  const attributes = useResource<{ attributes: readonly AttributeView[] }>('attributes').value?.attributes ?? []
  const factName = useFactName()
  const [rows, setRows] = useState(() => (route.when ?? []).map(rowOf))
  const [team, setTeam] = useState(route.team ?? '')
  const [skills, setSkills] = useState((route.skills ?? []).join(', '))
  const [priority, setPriority] = useState(String(route.priority ?? 0))
  const [isChanged, setChanged] = useState(false)
  const change = (at: number, part: Partial<Row>) =>
    setRows(rows.map((row, each) => (each === at ? { ...row, ...part } : row)))
  const facts = [
    ...FACTS,
    ...attributes.filter(({ whose }) => whose === 'visitor').map(({ name }) => `attribute.${name}`),
  ]
  return (
    <Sheet
      title={say(isNew ? 'route.one' : 'route.edit')}
      isWide
      onClose={onClose}
      isChanged={isChanged}
      save={() =>
        save({ when: rows.map(conditionOf), team: team || null, skills: parseList(skills), priority: Number(priority) })
      }
    >
      <fieldset class="conditions" onInput={() => setChanged(true)}>
        <legend class="label">{say('route.if')}</legend>
        <datalist id="facts">
          {facts.map(fact => (
            <option key={fact} value={fact} label={factName(fact)} />
          ))}
        </datalist>
        {rows.map((row, at) => (
          <div key={at}>
            <input
              class="in"
              list="facts"
              required
              dir="auto"
              aria-label={say('route.fact')}
              placeholder={say('route.fact')}
              value={row.fact}
              onInput={event => change(at, { fact: event.currentTarget.value })}
            />
            <SelectField
              isBare
              label={say('route.test')}
              value={row.test}
              options={[
                ['is', say('route.test_is')],
                ['starts_with', say('route.test_starts')],
                ['contains', say('route.test_contains')],
              ]}
              onPick={test => change(at, { test })}
            />
            <input
              class="in"
              required
              dir="auto"
              aria-label={say('route.value')}
              placeholder={say('route.value')}
              value={row.text}
              onInput={event => change(at, { text: event.currentTarget.value })}
            />
            <button
              type="button"
              class="ib"
              aria-label={say('do.remove_one', { name: row.fact || say('route.fact') })}
              onClick={() => setRows(rows.toSpliced(at, 1))}
            >
              <Icon path={close} size={16} />
            </button>
          </div>
        ))}
        <button
          type="button"
          class="btn bare small start"
          onClick={() => setRows([...rows, { fact: '', test: 'is', text: '' }])}
        >
          <Icon path={plus} size={14} />
          {say('route.add')}
        </button>
        <p class="hint">{say('route.if_why')}</p>
      </fieldset>
      <SelectField
        label={say('route.team')}
        value={team}
        options={[['', say('route.shared')], ...teams.map(each => [each.team, each.name] as const)]}
        onPick={next => {
          setTeam(next)
          setChanged(true)
        }}
      />
      <div class="two">
        <TextField label={say('who.skills')} hint={say('route.skills_why')} value={skills} onText={setSkills} />
        <TextField
          label={say('route.priority')}
          hint={say('route.priority_why')}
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
