import { Fragment } from 'preact'
import type { FactUse } from '../../ui/conditions/facts.ts'
import { type Condition, clauseOf, rowsOf } from '../../ui/conditions/rows.ts'
import { partsOf } from '../../ui/conditions/wording.ts'
import { useEditorWords } from '../../ui/conditions/words.ts'
import { SentenceValue } from '../components/sentence.tsx'
import { useWords } from '../words.ts'
import { useFacts } from './facts.ts'
import './routing.css'

/** Conditions as part of a sentence. */
export function Conditions({ when, use }: { when: readonly Condition[]; use: FactUse }) {
  const t = useEditorWords()
  const and = useWords()('common.and')
  const facts = useFacts(use)
  return when.map(clauseOf).map((clause, index) => {
    const rows = rowsOf(clause).map(row => partsOf(row, facts, t))
    const needsBrackets = rows.length > 1 && when.length > 1
    return (
      <Fragment key={index}>
        {index > 0 && ` ${and} `}
        {needsBrackets && '('}
        {rows.map(({ fact, operator, value }, at) => (
          <Fragment key={at}>
            {at > 0 && ` ${t('condition.or')} `}
            <SentenceValue>{fact}</SentenceValue> {operator} {value && <SentenceValue>{value}</SentenceValue>}
          </Fragment>
        ))}
        {needsBrackets && ')'}
      </Fragment>
    )
  })
}
