import { useState } from 'preact/hooks'
import { pen } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { AsyncContent, EmptyState, PageActions } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { HoursSheet } from './hours-sheet.tsx'
import './routing.css'
import { dayName, fractionOfDay, type Hours, type Rules, type TimeRange, weekOf } from './rules.ts'

const PATH = 'rules'

/** The site's business hours, which are stored with its routing rules. */
export function BusinessHours() {
  const site = useSite()
  const resource = useResource<Rules>(PATH)
  const save = (hours: Hours | null) =>
    site.write('PUT', PATH, { hours }, { etag: resource.etag, changes: ['rules', 'desk'] })
  return (
    <AsyncContent path={PATH} resource={resource}>
      {rules => <Week hours={rules.hours ?? null} save={save} />}
    </AsyncContent>
  )
}

interface Props {
  hours: Hours | null
  save: (hours: Hours | null) => Promise<unknown>
}

/** Shows the weekly hours as bars, followed by the dates with special hours. */
function Week({ hours, save }: Props) {
  const t = useWords()
  const [isOpen, setOpen] = useState(false)
  const date = (text: string) =>
    new Intl.DateTimeFormat(t.locale, { weekday: 'short', day: 'numeric', month: 'short', timeZone: 'UTC' }).format(
      Date.parse(text),
    )
  return (
    <>
      <PageActions>
        {hours && <span class="muted">{hours.zone}</span>}
        {hours && (
          <button type="button" class="btn small" onClick={() => setOpen(true)}>
            <Icon path={pen} size={14} />
            {t('action.edit')}
          </button>
        )}
      </PageActions>
      {hours ? (
        <ol class="week">
          {weekOf(hours).map(({ first, last, open }) => (
            <DayRow
              key={first}
              name={
                first === last
                  ? dayName(first, t.locale)
                  : t('hours.range', { from: dayName(first, t.locale), to: dayName(last, t.locale) })
              }
              open={open}
            />
          ))}
          {hours.days.map(({ date: day, open = [] }) => (
            <DayRow key={day} name={date(day)} open={open} />
          ))}
        </ol>
      ) : (
        <EmptyState title={t('hours.always_open')} text={t('hours.always_open_description')}>
          <button type="button" class="btn" onClick={() => setOpen(true)}>
            {t('hours.set')}
          </button>
        </EmptyState>
      )}
      {isOpen && <HoursSheet hours={hours} save={save} onClose={() => setOpen(false)} />}
    </>
  )
}

function DayRow({ name, open }: { name: string; open: readonly TimeRange[] }) {
  const t = useWords()
  return (
    <li>
      <b>{name}</b>
      <span class="day-bar" aria-hidden="true">
        {open.map(({ from, to }) => (
          <i
            key={from}
            style={{
              insetInlineStart: `${fractionOfDay(from) * 100}%`,
              width: `${(fractionOfDay(to) - fractionOfDay(from)) * 100}%`,
            }}
          />
        ))}
      </span>
      <span class="numeric">
        {open.map(({ from, to }) => t('hours.range', { from, to })).join(', ') || t('hours.closed')}
      </span>
    </li>
  )
}
