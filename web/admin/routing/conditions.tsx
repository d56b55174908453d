// The editor and the readable summary for the visitor conditions that routing rules and bots use.

import { Fragment } from 'preact'
import { useState } from 'preact/hooks'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { SelectField } from '../components/form.tsx'
import { Sentence, SentenceValue } from '../components/sentence.tsx'
import { Warnings } from '../components/warning.tsx'
import { removeAt, replaceAt } from '../list.ts'
import { useWords } from '../words.ts'
import { ConditionValues } from './condition-values.tsx'
import { conditionWarnings } from './condition-warnings.ts'
import { type Fact, type Facts, factName, useRouteFacts, useVisitorFacts, valueName } from './facts.ts'
import './routing.css'
import {
  type Condition,
  type ConditionOperator,
  type ConditionRow,
  isWholeValue,
  NEW_CONDITION,
  OPERATORS,
  operatorOf,
  rowOf,
} from './rules.ts'
import { type ConditionTranslator, useConditionWords } from './words.ts'

/** Selects a field that is not in the list, such as one that the site's pages set. */
const OTHER = ''

interface EditorProps {
  rows: readonly ConditionRow[]
  hint: string
  /** The fields to offer. A new condition has the first. Default: those of the visitor. */
  facts?: Facts
  /** The operators to offer. Default: those of routing rules. */
  operators?: readonly ConditionOperator[]
  onChange: (rows: readonly ConditionRow[]) => void
}

export function ConditionsEditor({ rows, hint, facts: givenFacts, operators = OPERATORS, onChange }: EditorProps) {
  const t = useConditionWords()
  const visitorFacts = useVisitorFacts()
  const facts = givenFacts ?? visitorFacts
  const [firstFact = NEW_CONDITION.fact] = facts.keys()
  const textRow: ConditionRow = {
    ...NEW_CONDITION,
    operator: operators.includes('contains') ? 'contains' : 'contains_any',
  }
  const warnings = conditionWarnings(rows, facts, t)
  return (
    <fieldset class="conditions">
      <legend class="label">{t('routing.conditions')}</legend>
      {rows.map((row, index) => {
        const change = (next: ConditionRow) => onChange(replaceAt(rows, index, next))
        return (
          <div key={index}>
            <FactField
              fact={row.fact}
              facts={facts}
              onChange={fact => change(withFact(row, { ...textRow, fact }, facts))}
            />
            <OperatorField row={row} operators={operators} fact={facts.get(row.fact)} onChange={change} />
            <ConditionValues row={row} fact={facts.get(row.fact)} onChange={values => change({ ...row, values })} />
            <button
              type="button"
              class="icon-button"
              aria-label={t('action.remove_named', { name: factName(facts, row.fact) || t('routing.field') })}
              onClick={() => onChange(removeAt(rows, index))}
            >
              <Icon path={trash} size={16} />
            </button>
            <Warnings texts={warnings[index] ?? []} />
          </div>
        )
      })}
      <button
        type="button"
        class="btn ghost small align-start"
        onClick={() => onChange([...rows, { ...textRow, fact: firstFact }])}
      >
        <Icon path={plus} size={14} />
        {t('routing.add_condition')}
      </button>
      <p class="hint">{hint}</p>
    </fieldset>
  )
}

/** Keeps typed text, but not a value that was picked from another field's list. */
function withFact(row: ConditionRow, empty: ConditionRow, facts: Facts): ConditionRow {
  const { fact } = empty
  const [first] = facts.get(fact)?.values?.keys() ?? []
  if (first !== undefined) return { fact, operator: 'is', values: [first] }
  return facts.get(row.fact)?.values ? empty : { ...row, fact }
}

/** The name of each operator with one value, and with several. */
const OPERATOR_NAMES = {
  is: ['routing.operator_is', 'condition.any_of'],
  is_not: ['condition.is_not', 'condition.none_of'],
  starts_with: ['routing.operator_starts_with', 'routing.operator_starts_with'],
  contains: ['routing.operator_contains', 'routing.operator_contains'],
  contains_any: ['routing.operator_contains', 'condition.contains_any'],
  contains_none: ['condition.does_not_contain', 'condition.contains_none'],
} as const

/** A condition in the words of its form, such as "Channel is Email". */
export function describeCondition(
  { fact, operator, values }: ConditionRow,
  facts: Facts,
  t: ConditionTranslator,
): string {
  const names = values.map(value => valueName(facts.get(fact), value) ?? value)
  return `${factName(facts, fact)} ${t(OPERATOR_NAMES[operator][values.length > 1 ? 1 : 0])} ${names.join(', ')}`
}

interface OperatorFieldProps {
  row: ConditionRow
  operators: readonly ConditionOperator[]
  fact: Fact | undefined
  onChange: (row: ConditionRow) => void
}

function OperatorField({ row, operators, fact, onChange }: OperatorFieldProps) {
  const t = useConditionWords()
  // The other operators would compare a listed value's hidden ID.
  const suits = (operator: ConditionOperator) =>
    fact?.isSingleChoice ? operator === 'is' : !fact?.values || isWholeValue(operator)
  const offered = operators.filter(operator => suits(operator) || operator === row.operator)
  const nameOf = (operator: ConditionOperator) => t(OPERATOR_NAMES[operator][row.values.length > 1 ? 1 : 0])
  return (
    <SelectField
      isLabelHidden
      label={t('routing.operator')}
      value={row.operator}
      options={offered.map(operator => [operator, nameOf(operator)] as const)}
      onPick={operator => onChange({ ...row, operator })}
    />
  )
}

interface FactFieldProps {
  fact: string
  facts: Facts
  onChange: (fact: string) => void
}

function FactField({ fact, facts, onChange }: FactFieldProps) {
  const t = useWords()
  // The text field must not disappear when the text typed so far happens to match a listed field.
  const [typed, setTyped] = useState<string | null>(null)
  const isOther = fact === typed || !facts.has(fact)
  const offered = [...facts].filter(([name, { values }]) => values?.size !== 0 || name === fact)
  return (
    <div class="fact">
      <SelectField
        isLabelHidden
        label={t('routing.field')}
        value={isOther ? OTHER : fact}
        options={[...offered.map(([key, { name }]) => [key, name] as const), [OTHER, t('fact.other')]]}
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
  const facts = useRouteFacts()
  return when.map((condition, index) => {
    const names = rowOf(condition).values.map(value => valueName(facts.get(condition.fact), value) ?? value)
    return (
      <Fragment key={JSON.stringify(condition)}>
        {index > 0 && ` ${t('common.and')} `}
        <Sentence
          textKey={SENTENCES[operatorOf(condition)]}
          values={{
            fact: <SentenceValue>{factName(facts, condition.fact)}</SentenceValue>,
            value: <SentenceValue>{names.join(` ${t('common.or')} `)}</SentenceValue>,
          }}
        />
      </Fragment>
    )
  })
}
