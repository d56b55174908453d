// Puts conditions into the words of the editor, for lists.
import { type Facts, factName, valueName } from './facts.ts'
import { type Clause, type Operator, type Row, rowsOf, takesList, valuesOf } from './rows.ts'
import { type EditorTranslator, textOf } from './words.ts'

/** The name of an operator with this many values. */
export function operatorName(operator: Operator, count: number, t: EditorTranslator): string {
  const forSeveral = count > 1 && takesList(operator) ? textOf(`operator.${operator}.several`, t) : undefined
  return forSeveral ?? t(`operator.${operator}`)
}

export function partsOf(row: Row, facts: Facts, t: EditorTranslator) {
  const values = valuesOf(row).map(value => valueName(facts.get(row.fact), value) ?? value)
  const operator = operatorName(row.operator, values.length, t)
  return { fact: factName(facts, row.fact), operator, value: values.join(', ') }
}

/** Such as "Channel is Email". */
export const describeClause = (clause: Clause, facts: Facts, t: EditorTranslator) =>
  rowsOf(clause)
    .map(row =>
      Object.values(partsOf(row, facts, t))
        .join(' ')
        .trim(),
    )
    .join(` ${t('condition.or')} `)
