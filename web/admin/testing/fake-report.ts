// The metrics of a fake shop that is busier on weekdays.

const DAY_MS = 86_400_000
const times = (count: number, p50: number) => ({
  count,
  p50,
  p90: Math.round(p50 * 3.6),
  mean: p50,
  max: p50 * 9,
  approximate: false,
})

const row = (from: number, opened: number, wait: number, more = {}) => ({
  from,
  to: from + DAY_MS,
  opened,
  closed: opened,
  abandoned: Math.round(opened / 48),
  labelled: opened,
  left: Math.round(opened / 30),
  first_response: times(opened, wait),
  resolution: times(opened, wait * 14),
  abandonment: times(Math.round(opened / 48), 220_000),
  csat: { ratings: Math.round(opened / 3), satisfied: 93 - (opened % 5) },
  presence: { load_max: 2 + (opened % 5) },
  sla: {
    first_response: { met: opened, breached: Math.round(opened / 19) },
    next_response: { met: opened * 3, breached: Math.round(opened / 11) },
  },
  ...more,
})

const VALUES: Readonly<Record<string, readonly string[]>> = {
  agent: ['a1', 'a3', 'a2'],
  team: ['t1', 't2', 't0'],
  label: ['refund', 'repair'],
  channel: ['web', 'app'],
  mailbox: ['support', ''],
}

export function report(query: URLSearchParams) {
  const [from = 0, to = 0] = ['from', 'to'].map(name => Number(query.get(name)))
  const grouping = query.get('group_by') ?? ''
  const values = VALUES[grouping]?.map((id, index) =>
    row(from, 318 - index * 57, 24_000 + index * 9000, { [grouping]: id }),
  )
  const step = grouping === 'hour' ? DAY_MS / 24 : DAY_MS
  const periods = Array.from({ length: Math.ceil((to - from) / step) }, (_, index) => {
    const begin = from + index * step
    const isWeekend = [0, 6].includes(new Date(begin).getDay())
    return row(begin, (isWeekend ? 96 : 200) + ((index * 37) % 40), 30_000 + ((index * 7) % 22) * 1000, {
      to: begin + step,
    })
  })
  const opened = periods.reduce((sum, period) => sum + period.opened, 0)
  return { partial: false, rows: values ?? (grouping ? periods : [row(from, opened, 38_000)]) }
}
