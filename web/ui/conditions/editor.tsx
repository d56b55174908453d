// The editor for the conditions of every feature.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { plus, trash } from '../console-icons.ts'
import { Icon } from '../icon.tsx'
import { Warnings } from '../warning.tsx'
import './conditions.css'
import { type Fact, type Facts, factName, OTHER_OPERATORS, SECTIONS } from './facts.ts'
import { type Clause, CONDITIONS_MAX, isLimit, isWholeValue, type Operator, type Row, rowsOf } from './rows.ts'
import { ConditionValues } from './values.tsx'
import { conditionWarnings } from './warnings.ts'
import { operatorName } from './wording.ts'
import { useEditorWords } from './words.ts'

/** Selects a field that is not in the list, such as one that the site's pages set. */
const OTHER = ''

interface Props {
  clauses: readonly Clause[]
  /** The fields to offer. A new condition has the first. It is empty until they have loaded. */
  facts: Facts
  hint: string
  onChange: (clauses: readonly Clause[]) => void
}

export function ConditionsEditor({ clauses, facts, hint, onChange }: Props) {
  const t = useEditorWords()
  const warnings = conditionWarnings(clauses, facts, t)
  const rows = clauses.flatMap(rowsOf)
  const element = useRef<HTMLFieldSetElement>(null)
  /** The row that gets the focus after a button added it, or removed the one before it. */
  const focused = useRef<number | null>(null)
  useLayoutEffect(() => {
    if (focused.current === null) return
    const field = element.current?.querySelectorAll<HTMLElement>('.condition-fact select')[focused.current]
    const target = field ?? element.current?.querySelector<HTMLElement>('.condition-buttons button')
    target?.focus()
    focused.current = null
  }, [clauses])
  const addButton = (text: string, add: (row: Row) => readonly Clause[]) => (
    <button
      type="button"
      class="btn ghost small"
      disabled={facts.size === 0 || rows.length >= CONDITIONS_MAX}
      onClick={() => {
        const row = newRow([...facts.keys()][0] ?? OTHER, facts)
        const next = add(row)
        focused.current = next.flatMap(rowsOf).indexOf(row)
        onChange(next)
      }}
    >
      <Icon path={plus} size={14} />
      {text}
    </button>
  )
  const rowFields = (row: Row, key: number, isInGroup: boolean, set: (next: Row | null) => readonly Clause[]) => (
    <div key={key} class="condition">
      <FactField
        fact={row.fact}
        facts={facts}
        isInGroup={isInGroup}
        onChange={fact => onChange(set(withFact(row, fact, facts)))}
      />
      <OperatorField row={row} fact={facts.get(row.fact)} onChange={next => onChange(set(next))} />
      <ConditionValues row={row} fact={facts.get(row.fact)} onChange={values => onChange(set({ ...row, values }))} />
      <button
        type="button"
        class="icon-button"
        aria-label={t('condition.remove', { name: factName(facts, row.fact) || t('condition.field') })}
        onClick={() => {
          focused.current = rows.indexOf(row)
          onChange(set(null))
        }}
      >
        <Icon path={trash} size={16} />
      </button>
      <Warnings texts={warnings.get(row) ?? []} />
    </div>
  )
  return (
    <fieldset ref={element} class="conditions">
      <legend class="label">{t('condition.all')}</legend>
      {clauses.map((clause, index) => {
        if (!('any' in clause)) return rowFields(clause, index, false, next => replaced(clauses, index, next))
        const withRows = (any: readonly Row[]) => replaced(clauses, index, any.length > 0 ? { any } : null)
        return (
          <fieldset key={index} class="condition-group">
            <legend>{t(index === 0 ? 'condition.any' : 'condition.and_any')}</legend>
            {clause.any.map((row, at) => rowFields(row, at, true, next => withRows(replaced(clause.any, at, next))))}
            {addButton(t('condition.add_to_group'), row => withRows([...clause.any, row]))}
          </fieldset>
        )
      })}
      <div class="condition-buttons">
        {addButton(t('condition.add'), row => [...clauses, row])}
        {addButton(t('condition.add_group'), row => [...clauses, { any: [row] }])}
      </div>
      <p class="hint">{hint}</p>
    </fieldset>
  )
}

/** Null removes the item. */
const replaced = <T,>(list: readonly T[], index: number, item: T | null): T[] =>
  list.flatMap((each, at) => (at !== index ? [each] : item === null ? [] : [item]))

const operatorsFor = (fact: Fact | undefined) => fact?.operators ?? OTHER_OPERATORS

/** Whether the value is picked from a list, typed as a number, or typed as a text. */
const inputOf = (operator: Operator, fact: Fact | undefined) =>
  isLimit(operator) ? 'number' : isWholeValue(operator) && fact?.values ? 'list' : 'text'

function emptyValues(operator: Operator, fact: Fact | undefined): string[] {
  const [first = ''] = inputOf(operator, fact) === 'list' ? (fact?.values?.keys() ?? []) : []
  return [first]
}

function newRow(name: string, facts: Facts): Row {
  const [operator = 'is'] = operatorsFor(facts.get(name))
  return { fact: name, operator, values: emptyValues(operator, facts.get(name)) }
}

/** Keeps what was typed if the other field can have it too. */
function withFact(row: Row, name: string, facts: Facts): Row {
  const fact = facts.get(name)
  const isListed = fact?.values ?? facts.get(row.fact)?.values
  return !isListed && operatorsFor(fact).includes(row.operator) ? { ...row, fact: name } : newRow(name, facts)
}

function OperatorField({ row, fact, onChange }: { row: Row; fact: Fact | undefined; onChange: (row: Row) => void }) {
  const t = useEditorWords()
  const pick = (operator: Operator) => {
    const isSameInput = inputOf(operator, fact) === inputOf(row.operator, fact)
    onChange({ ...row, operator, values: isSameInput ? row.values : emptyValues(operator, fact) })
  }
  return (
    <select
      class="input"
      aria-label={t('condition.operator')}
      value={row.operator}
      onChange={event => pick(event.currentTarget.value as Operator)}
    >
      {[...new Set([...operatorsFor(fact), row.operator])].map(operator => (
        <option key={operator} value={operator}>
          {operatorName(operator, row.values.length, t)}
        </option>
      ))}
    </select>
  )
}

interface FactFieldProps {
  fact: string
  facts: Facts
  isInGroup: boolean
  onChange: (fact: string) => void
}

function FactField({ fact, facts, isInGroup, onChange }: FactFieldProps) {
  const t = useEditorWords()
  // The text field must not disappear when the text typed so far happens to match a listed field.
  const [typed, setTyped] = useState<string | null>(null)
  const isOther = fact === typed || !facts.has(fact)
  const offered = [...facts].filter(
    ([name, { values, isWait }]) => name === fact || (values?.size !== 0 && !(isWait && isInGroup)),
  )
  const sections = SECTIONS.map(section => ({
    section,
    options: offered.filter(([, each]) => (each.section ?? 'customer') === section),
  }))
  return (
    <div class="condition-fact">
      <select
        class="input"
        aria-label={t('condition.field')}
        value={isOther ? OTHER : fact}
        onChange={event => {
          setTyped(null)
          onChange(event.currentTarget.value)
        }}
      >
        {sections
          .filter(({ options }) => options.length > 0)
          .map(({ section, options }) => (
            <optgroup key={section} label={t(`facts.${section}`)}>
              {options.map(([key, { name }]) => (
                <option key={key} value={key}>
                  {name}
                </option>
              ))}
            </optgroup>
          ))}
        <option value={OTHER}>{t('condition.other_field')}</option>
      </select>
      {isOther && (
        <input
          class="input"
          required
          dir="auto"
          aria-label={t('condition.field_name')}
          placeholder={t('condition.field_name')}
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
