// Places a list's rows: its entries, the titles of its groups, and the undo row.
import { dayNumber } from '../../ui/times.ts'
import { entryKey } from '../desk/lists.ts'
import type { DisplayedEntry } from './keep-order.ts'

/** The entries of one day, from index `first`. The last day has no count, because more of it may load. */
export interface Day {
  at: number
  first: number
  count?: number
}

export type Group = 'chats' | 'tickets' | 'resolved' | Day

export type RowItem =
  | { kind: 'entry'; entry: DisplayedEntry; isResolved: boolean }
  | { kind: 'title'; group: Group }
  | { kind: 'undo' | 'skeleton' }

interface RowSource {
  entries: readonly DisplayedEntry[]
  /** The number of entries, including those that are not loaded yet. */
  total: number
  resolved: readonly DisplayedEntry[]
  /** The undo row replaces the entry that had this index. */
  undo: { at: number; isTicket: boolean } | null
  /** The index of the first ticket, or -1 if chats and tickets have no titles. */
  ticketsFrom: number
  days: readonly Day[]
}

/** Divides a list that starts with its newest entry. An entry that is out of order stays in the day above it. */
export function daysOf(entries: readonly DisplayedEntry[]): Day[] {
  const days: Day[] = []
  for (const [first, { row }] of entries.entries()) {
    const last = days.at(-1)
    if (!row?.at || (last && dayNumber(row.at) >= dayNumber(last.at))) continue
    if (last) last.count = first - last.first
    days.push({ at: row.at, first })
  }
  return days
}

/** Computes rows on demand by index, because a list can have 10,000. */
export function rowsOf({ entries, total, resolved, undo, ticketsFrom, days }: RowSource) {
  const inserted: { before: number; row: RowItem }[] = []
  const addTitle = (before: number, group: Group) => inserted.push({ before, row: { kind: 'title', group } })
  for (const day of days) addTitle(day.first, day)
  if (ticketsFrom > 0 || (ticketsFrom === 0 && undo?.isTicket === false)) addTitle(0, 'chats')
  if (undo && !undo.isTicket) inserted.push({ before: undo.at, row: { kind: 'undo' } })
  if (ticketsFrom >= 0) addTitle(ticketsFrom, 'tickets')
  if (undo?.isTicket) inserted.push({ before: Math.max(undo.at, ticketsFrom), row: { kind: 'undo' } })
  if (resolved.length > 0) addTitle(total, 'resolved')
  const extras = inserted.sort((a, b) => a.before - b.before).map((each, at) => ({ ...each, at: each.before + at }))
  const indexOf = (at: number) => at - extras.filter(each => each.at < at).length
  return {
    /** The index of the entry in this row, or of the next one. */
    indexOf,
    titles: new Set(extras.filter(({ row }) => row.kind === 'title').map(({ at }) => at)),
    undoIndex: extras.find(({ row }) => row.kind === 'undo')?.at ?? -1,
    count: total + resolved.length + extras.length,
    at(at: number): RowItem {
      const extra = extras.find(each => each.at === at)
      if (extra) return extra.row
      const index = indexOf(at)
      const isResolved = index >= total
      const entry = isResolved ? resolved[index - total] : entries[index]
      return entry ? { kind: 'entry', entry, isResolved } : { kind: 'skeleton' }
    },
    find(key: string | null): number {
      const openIndex = entries.findIndex(entry => entryKey(entry) === key)
      const resolvedIndex = resolved.findIndex(entry => entryKey(entry) === key)
      if (openIndex < 0 && resolvedIndex < 0) return -1
      const index = openIndex >= 0 ? openIndex : total + resolvedIndex
      return index + extras.filter(({ before }) => before <= index).length
    },
  }
}
