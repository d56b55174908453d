// Conditions on a visitor, as routing rules and bots use them: the editor and the sentence.
import { removeAt } from '../list.ts'
import { Fragment } from 'preact'
import type { AttributeView } from '../../api/types.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { SelectField } from '../components/form.tsx'
import { Sentence, SentenceValue } from '../components/sentence.tsx'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { useFactName } from './fact-names.ts'
import './routing.css'
import { type Condition, type ConditionRow, operatorOf } from './rules.ts'

const FACTS = ['page', 'language', 'country', 'channel', 'email', 'name']

interface EditorProps {
  rows: readonly ConditionRow[]
  hint: string
  onChange: (rows: readonly ConditionRow[]) => void
}

export function ConditionsEditor({ rows, hint, onChange }: EditorProps) {
  const say = useWords()
  const attributes = useResource<{ attributes: readonly AttributeView[] }>('attributes').value?.attributes ?? []
  const factName = useFactName()
  const change = (at: number, part: Partial<ConditionRow>) =>
    onChange(rows.map((row, each) => (each === at ? { ...row, ...part } : row)))
  const facts = [
    ...FACTS,
    ...attributes.filter(({ whose }) => whose === 'visitor').map(({ name }) => `attribute.${name}`),
  ]
  return (
    <fieldset class="conditions">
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
            onClick={() => onChange(removeAt(rows, at))}
          >
            <Icon path={close} size={16} />
          </button>
        </div>
      ))}
      <button
        type="button"
        class="btn bare small start"
        onClick={() => onChange([...rows, { fact: '', test: 'is', text: '' }])}
      >
        <Icon path={plus} size={14} />
        {say('route.add')}
      </button>
      <p class="hint">{hint}</p>
    </fieldset>
  )
}

const SENTENCES = { is: 'route.is', starts_with: 'route.starts_with', contains: 'route.contains' } as const

export function Conditions({ when }: { when: readonly Condition[] }) {
  const say = useWords()
  const factName = useFactName()
  return when.map((condition, at) => {
    const value = condition.is?.join(` ${say('say.or')} `) ?? condition.starts_with ?? condition.contains
    return (
      <Fragment key={JSON.stringify(condition)}>
        {at > 0 && ` ${say('say.and')} `}
        <Sentence
          of={SENTENCES[operatorOf(condition)]}
          places={{
            fact: <SentenceValue>{factName(condition.fact)}</SentenceValue>,
            value: <SentenceValue>{value}</SentenceValue>,
          }}
        />
      </Fragment>
    )
  })
}
