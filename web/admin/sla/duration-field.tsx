import { useState } from 'preact/hooks'
import { SelectField, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'

const UNITS = { seconds: 1, minutes: 60, hours: 3600 } as const
type Unit = keyof typeof UNITS
const SECONDS_MAX = 30 * 86_400

interface Props {
  label: string
  hint?: string
  placeholder: string
  required?: boolean
  /** Null if the field is empty. */
  seconds: number | null
  onChange: (seconds: number | null) => void
}

/** A number with a unit of time. */
export function DurationField({ label, hint, placeholder, required = false, seconds, onChange }: Props) {
  const t = useWords()
  const [unit, setUnit] = useState<Unit>(
    !seconds ? 'minutes' : seconds % 3600 === 0 ? 'hours' : seconds % 60 === 0 ? 'minutes' : 'seconds',
  )
  const [amount, setAmount] = useState(seconds ? String(seconds / UNITS[unit]) : '')
  const change = (nextAmount: string, nextUnit: Unit) => {
    setAmount(nextAmount)
    setUnit(nextUnit)
    onChange(nextAmount === '' ? null : Math.round(Number(nextAmount) * UNITS[nextUnit]))
  }
  const isValid = seconds === null || (seconds >= 1 && seconds <= SECONDS_MAX)
  return (
    <div class="duration">
      <TextField
        label={label}
        hint={hint}
        error={isValid ? undefined : t('sla_targets.invalid_target')}
        type="number"
        step="any"
        required={required}
        placeholder={placeholder}
        value={amount}
        onText={text => change(text, unit)}
      />
      <SelectField
        isLabelHidden
        label={t('sla_targets.unit', { name: label })}
        value={unit}
        options={(Object.keys(UNITS) as Unit[]).map(each => [each, t(`sla_targets.${each}`)] as const)}
        onPick={next => change(amount, next)}
      />
    </div>
  )
}
