import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { plus } from '../console-icons.ts'
import { Icon } from '../icon.tsx'
import { close } from '../icons.ts'
import { type Fact, valueName } from './facts.ts'
import { CONDITIONS_MAX, isLimit, isWholeValue, type Row, takesList, valuesOf } from './rows.ts'
import { useEditorWords } from './words.ts'

interface Props {
  row: Row
  fact: Fact | undefined
  onChange: (values: readonly string[]) => void
}

/** The values of a condition. Some operators take several. */
export function ConditionValues({ row, fact, onChange }: Props) {
  const t = useEditorWords()
  const listId = useId()
  const values = valuesOf(row)
  const isListed = isWholeValue(row.operator) && fact?.values !== undefined
  const nextValue = isListed ? [...(fact.values?.keys() ?? [])].find(each => !values.includes(each)) : ''
  const list = useRef<HTMLDivElement>(null)
  const isAdding = useRef(false)
  useLayoutEffect(() => {
    if (isAdding.current) list.current?.querySelectorAll<HTMLElement>('input, select')[values.length - 1]?.focus()
    isAdding.current = false
  }, [values.length])
  const add = (value: string) => {
    isAdding.current = true
    onChange([...values, value])
  }
  return (
    <div ref={list} class="condition-values">
      {values.map((value, index) => {
        const label = index === 0 ? t('condition.value') : t('condition.other_value', { n: index + 1 })
        const change = (next: string) => onChange(row.values.map((each, at) => (at === index ? next : each)))
        return (
          <div key={index}>
            {isListed ? (
              <select
                class="input"
                aria-label={label}
                value={value}
                onChange={event => change(event.currentTarget.value)}
              >
                {optionsOf(fact, value).map(([key, text]) => (
                  <option key={key} value={key}>
                    {text}
                  </option>
                ))}
              </select>
            ) : isLimit(row.operator) ? (
              <input
                type="number"
                class="input"
                required
                {...(fact?.isWait ? { min: 0 } : { step: 'any' })}
                aria-label={label}
                value={value}
                onInput={event => change(event.currentTarget.value)}
              />
            ) : (
              <input
                type="text"
                class="input"
                required
                dir="auto"
                aria-label={label}
                placeholder={t(row.operator === 'matches' ? 'condition.pattern' : 'condition.value')}
                {...(fact?.suggestions && { list: listId })}
                value={value}
                onInput={event => change(event.currentTarget.value)}
                // A pasted space is invisible, and would have to match too.
                onChange={event => change(event.currentTarget.value.trim())}
              />
            )}
            {values.length > 1 && (
              <button
                type="button"
                class="icon-button"
                aria-label={t('condition.remove', { name: valueName(fact, value) ?? (value || label) })}
                onClick={() => onChange(values.filter((_, at) => at !== index))}
              >
                <Icon path={close} size={14} />
              </button>
            )}
          </div>
        )
      })}
      {fact?.suggestions && (
        <datalist id={listId}>
          {fact.suggestions.map(suggestion => (
            <option key={suggestion} value={suggestion} />
          ))}
        </datalist>
      )}
      {takesList(row.operator) && values.length < CONDITIONS_MAX && nextValue !== undefined && (
        <button type="button" class="btn ghost small align-start" onClick={() => add(nextValue)}>
          <Icon path={plus} size={14} />
          {t('condition.add_value')}
        </button>
      )}
    </div>
  )
}

/** Includes a saved value that the fact does not list, so that the form keeps it. */
const optionsOf = (fact: Fact, value: string) => [...new Map(fact.values).set(value, valueName(fact, value) ?? value)]
