import { useWords } from '../../ui/console-words.ts'
import type { Count } from '../desk/counts.ts'

/** Shows a count as `12`, as `12+` if it is a lower bound, or as `~12` if it is out of date. */
export function CountBadge({ count: { value, accuracy }, class: name }: { count: Count; class: string }) {
  const t = useWords()
  if (value === 0 && accuracy !== 'partial') return null
  const number = new Intl.NumberFormat(t.locale).format(value)
  if (accuracy === 'exact') return <span class={name}>{number}</span>
  const explanation = t(`outage.count_${accuracy}`, { n: value })
  return (
    <span class={name} role="img" aria-label={explanation} title={explanation}>
      {accuracy === 'partial' ? `${number}+` : `~${number}`}
    </span>
  )
}
