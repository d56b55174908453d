import { useState } from 'preact/hooks'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { removeAt, replaceAt } from '../list.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { DAYS, type Day, dayName, formatEndTime, type Hours, parseEndTime, type TimeRange } from './rules.ts'
import { useConditionWords } from './words.ts'

interface Props {
  hours: Hours | null
  save: (hours: Hours | null) => Promise<unknown>
  onClose: () => void
}

const DEFAULT_RANGE: TimeRange = { from: '09:00', to: '18:00' }
const WORKDAYS = DAYS.slice(0, 5)

function defaultHours(): Hours {
  const { timeZone: zone } = Intl.DateTimeFormat().resolvedOptions()
  return { zone, week: WORKDAYS.map(day => ({ day, ...DEFAULT_RANGE })), days: [] }
}

/** Edits the weekly business hours and the holidays. */
export function HoursSheet({ hours, save, onClose }: Props) {
  const t = useWords()
  const site = useSite()
  const tCondition = useConditionWords()
  const [draft, setDraft] = useState(() => hours ?? defaultHours())
  const [isChanged, setChanged] = useState(false)
  const change = (part: Partial<Hours>) => {
    setDraft({ ...draft, ...part })
    setChanged(true)
  }
  const rangesOn = (day: Day) => draft.week.filter(each => each.day === day)
  const setDay = (day: Day, open: readonly TimeRange[]) =>
    change({ week: DAYS.flatMap(each => (each === day ? open.map(range => ({ day, ...range })) : rangesOn(each))) })
  const days = draft.days.map(day => ({ ...day, open: day.open ?? [] }))
  const zones = 'supportedValuesOf' in Intl ? Intl.supportedValuesOf('timeZone') : []
  const clear = async () => {
    const question = { title: t('hours.clear'), text: tCondition('hours.clear_warning') }
    if (!(await site.confirm({ ...question, confirmLabel: t('action.remove'), cancelLabel: t('cancel') }))) return
    await save(null)
    onClose()
  }
  return (
    <Sheet
      title={t('hours.title')}
      isWide
      onClose={onClose}
      save={() => save({ ...draft, days })}
      isChanged={isChanged}
    >
      <datalist id="zones">
        {zones.map(zone => (
          <option key={zone} value={zone} />
        ))}
      </datalist>
      <TextField
        label={t('hours.time_zone')}
        hint={t('hours.time_zone_hint')}
        required
        list="zones"
        value={draft.zone}
        onText={zone => change({ zone })}
      />
      <div class="days">
        {DAYS.map(day => (
          <TimeRanges
            key={day}
            name={dayName(day, t.locale, 'long')}
            open={rangesOn(day).map(({ from, to }) => ({ from, to }))}
            onChange={open => setDay(day, open)}
          />
        ))}
      </div>
      <h3>{t('hours.holidays')}</h3>
      <div class="days">
        {days.map(({ date, open }, index) => (
          <div class="holiday" key={index}>
            <input
              type="date"
              class="input"
              required
              aria-label={t('hours.date')}
              value={date}
              onInput={event => change({ days: replaceAt(days, index, { date: event.currentTarget.value, open }) })}
            />
            <TimeRanges
              name={date}
              isNameHidden
              open={open}
              onChange={next => change({ days: replaceAt(days, index, { date, open: next }) })}
              onRemove={() => change({ days: removeAt(days, index) })}
            />
          </div>
        ))}
        <button
          type="button"
          class="btn ghost small align-start"
          onClick={() => change({ days: [...days, { date: '', open: [] }] })}
        >
          <Icon path={plus} size={14} />
          {t('hours.add_date')}
        </button>
      </div>
      {hours && (
        <button type="button" class="btn ghost danger align-start" onClick={() => void clear()}>
          {t('hours.clear')}
        </button>
      )}
    </Sheet>
  )
}

interface TimeRangesProps {
  name: string
  /** Hides the name, because a date field before the ranges already shows it. */
  isNameHidden?: boolean
  open: readonly TimeRange[]
  onChange: (open: readonly TimeRange[]) => void
  onRemove?: () => void
}

function TimeRanges({ name, isNameHidden, open, onChange, onRemove }: TimeRangesProps) {
  const t = useWords()
  return (
    <div class="time-ranges">
      {!isNameHidden && <b>{name}</b>}
      <span>
        {open.length === 0 && <span class="muted">{t('hours.closed')}</span>}
        {open.map((range, index) => (
          <span class="time-range" key={index}>
            <input
              type="time"
              class="input"
              required
              aria-label={t('hours.from', { day: name })}
              value={range.from}
              onInput={event => onChange(replaceAt(open, index, { ...range, from: event.currentTarget.value }))}
            />
            –
            <input
              type="time"
              class="input"
              required
              aria-label={t('hours.to', { day: name })}
              value={formatEndTime(range.to)}
              onInput={event =>
                onChange(replaceAt(open, index, { ...range, to: parseEndTime(event.currentTarget.value) }))
              }
            />
            <button
              type="button"
              class="icon-button small"
              aria-label={t('action.remove_named', { name: `${name} ${range.from}` })}
              onClick={() => onChange(removeAt(open, index))}
            >
              <Icon path={trash} size={14} />
            </button>
          </span>
        ))}
      </span>
      <button
        type="button"
        class="icon-button small"
        aria-label={t('hours.add', { day: name })}
        onClick={() => onChange([...open, open.length ? { from: '19:00', to: '21:00' } : DEFAULT_RANGE])}
      >
        <Icon path={plus} size={14} />
      </button>
      {onRemove && (
        <button type="button" class="btn ghost small" onClick={onRemove}>
          {t('action.remove')}
        </button>
      )}
    </div>
  )
}
