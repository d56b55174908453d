// The editor and the readable summary for the visitor conditions that routing rules and bots use.

import { Fragment } from 'preact'
import { useState } from 'preact/hooks'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { SelectField } from '../components/form.tsx'
import { Sentence, SentenceValue } from '../components/sentence.tsx'
import { removeAt } from '../list.ts'
import { parseList } from '../people/people-data.ts'
import { useWords } from '../words.ts'
import { useFactName, useFacts } from './fact-names.ts'
import './routing.css'
import { type Condition, type ConditionRow, NEW_CONDITION, operatorOf } from './rules.ts'

/** Selects a field that is not in the list, such as one that the site's pages set. */
const OTHER = ''

/** The display name of each field and, if it has a fixed set of values, their display names. */
export type OwnFacts = ReadonlyMap<string, { name: string; values?: readonly (readonly [string, string])[] }>

interface EditorProps {
  rows: readonly ConditionRow[]
  hint: string
  /** Fields to offer before those of the visitor. The first is the default. */
  ownFacts?: OwnFacts
  onChange: (rows: readonly ConditionRow[]) => void
}

export function ConditionsEditor({ rows, hint, ownFacts = new Map(), onChange }: EditorProps) {
  const t = useWords()
  const names = Array.from(ownFacts, ([fact, { name }]) => [fact, name] as const)
  const facts = new Map([...names, ...useFacts()])
  const visitorFactName = useFactName()
  const factName = (fact: string) => facts.get(fact) ?? visitorFactName(fact)
  const valuesOf = (fact: string) => ownFacts.get(fact)?.values
  const pickFact = (index: number, fact: string) => {
    if (valuesOf(fact)) change(index, { fact, operator: 'is', text: valuesOf(fact)?.[0]?.[0] ?? '' })
    else change(index, valuesOf(rows[index]?.fact ?? '') ? { fact, text: '' } : { fact })
  }
  const newRow = { ...NEW_CONDITION, fact: names[0]?.[0] ?? NEW_CONDITION.fact }
  const change = (index: number, part: Partial<ConditionRow>) =>
    onChange(rows.map((row, each) => (each === index ? { ...row, ...part } : row)))
  return (
    <fieldset class="conditions">
      <legend class="label">{t('routing.conditions')}</legend>
      {rows.map((row, index) => (
        <div key={index}>
          <FactField fact={row.fact} facts={facts} onChange={fact => pickFact(index, fact)} />
          <SelectField
            isLabelHidden
            label={t('routing.operator')}
            value={row.operator}
            options={[
              ['is', t('routing.operator_is')],
              ['starts_with', t('routing.operator_starts_with')],
              ['contains', t('routing.operator_contains')],
            ]}
            onPick={operator => change(index, { operator })}
          />
          <ValueField row={row} values={valuesOf(row.fact)} onText={text => change(index, { text })} />
          <button
            type="button"
            class="icon-button"
            aria-label={t('action.remove_named', { name: factName(row.fact) || t('routing.field') })}
            onClick={() => onChange(removeAt(rows, index))}
          >
            <Icon path={trash} size={16} />
          </button>
        </div>
      ))}
      <button type="button" class="btn ghost small align-start" onClick={() => onChange([...rows, newRow])}>
        <Icon path={plus} size={14} />
        {t('routing.add_condition')}
      </button>
      <p class="hint">{hint}</p>
    </fieldset>
  )
}

interface ValueFieldProps {
  row: ConditionRow
  values: readonly (readonly [string, string])[] | undefined
  onText: (text: string) => void
}

function ValueField({ row, values, onText }: ValueFieldProps) {
  const t = useWords()
  if (values && row.operator === 'is') {
    // A rule can list several values, which the form must keep.
    const names = new Map(values)
    const current = parseList(row.text).map(value => names.get(value) ?? value)
    const options = [...names.set(row.text, current.join(` ${t('common.or')} `))]
    return <SelectField isLabelHidden label={t('routing.value')} value={row.text} options={options} onPick={onText} />
  }
  return (
    <input
      class="input"
      required
      dir="auto"
      aria-label={t('routing.value')}
      placeholder={t('routing.value')}
      value={row.text}
      onInput={event => onText(event.currentTarget.value)}
    />
  )
}

interface FactFieldProps {
  fact: string
  facts: ReadonlyMap<string, string>
  onChange: (fact: string) => void
}

function FactField({ fact, facts, onChange }: FactFieldProps) {
  const t = useWords()
  // The text field must not disappear when the text typed so far happens to match a listed field.
  const [typed, setTyped] = useState<string | null>(null)
  const isOther = fact === typed || !facts.has(fact)
  return (
    <div class="fact">
      <SelectField
        isLabelHidden
        label={t('routing.field')}
        value={isOther ? OTHER : fact}
        options={[...facts, [OTHER, t('fact.other')]]}
        onPick={next => {
          setTyped(null)
          onChange(next)
        }}
      />
      {isOther && (
        <input
          class="input"
          required
          dir="auto"
          aria-label={t('fact.other_name')}
          placeholder={t('fact.other_name')}
          value={fact}
          onInput={event => {
            setTyped(event.currentTarget.value)
            onChange(event.currentTarget.value)
          }}
        />
      )}
    </div>
  )
}

const SENTENCES = { is: 'routing.is', starts_with: 'routing.starts_with', contains: 'routing.contains' } as const

export function Conditions({ when }: { when: readonly Condition[] }) {
  const t = useWords()
  const factName = useFactName()
  return when.map((condition, index) => {
    const value = condition.is?.join(` ${t('common.or')} `) ?? condition.starts_with ?? condition.contains
    return (
      <Fragment key={JSON.stringify(condition)}>
        {index > 0 && ` ${t('common.and')} `}
        <Sentence
          textKey={SENTENCES[operatorOf(condition)]}
          values={{
            fact: <SentenceValue>{factName(condition.fact)}</SentenceValue>,
            value: <SentenceValue>{value}</SentenceValue>,
          }}
        />
      </Fragment>
    )
  })
}
