// Reads a table as spreadsheets save it, whatever stands between its cells and above its header.
import type { AdminKey } from '../words.ts'

export interface Column<Key extends string = string> {
  key: Key
  /** What its header may be called, the best first; see `normalizeHeader`. */
  names: readonly string[]
  isNeeded?: boolean
}

export interface Row<Key extends string = string> {
  /** As the spreadsheet counts it, from 1. */
  row: number
  cells: Readonly<Record<Key, string>>
}

export interface ImportError {
  /** Null: it concerns the whole file. */
  row: number | null
  text: AdminKey
  places?: Readonly<Record<string, string | number>>
}

export interface Table<Key extends string = string> {
  rows: readonly Row<Key>[]
  faults: readonly ImportError[]
}

/** What the last row begins with when it adds up the others. */
const TOTALS = new Set([
  'total',
  'totals',
  'grandtotal',
  'sum',
  'count',
  'gesamt',
  'summe',
  '合计',
  '总计',
  '共计',
  '小计',
])
const DELIMITERS = [',', ';', '\t', '|']

/** With Latin letters and digits of the usual width: Chinese input methods also write ４ and Ａ. */
export const toHalfWidth = (text: string) => text.normalize('NFKC')

/** A header without what people and programs write differently: letter case, spaces, marks, wide letters. */
const normalizeHeader = (text: string) =>
  toHalfWidth(text)
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, '')

export async function readTable<Key extends string>(
  text: string,
  columns: readonly Column<Key>[],
): Promise<Table<Key>> {
  const { parse } = (await import('papaparse')).default
  // One kind of line end, so that rows are counted right and cells with several lines are the same from every system.
  const even = text.replace(/\r\n?/g, '\n')
  const readings = DELIMITERS.map(delimiter => {
    const { data, errors } = parse<string[]>(even, { delimiter, newline: '\n' })
    return { data, errors, header: findHeader(data, columns) }
  })
  const best = readings.reduce((a, b) => (b.header.places.size > a.header.places.size ? b : a))
  const { data, errors, header } = best
  if (header.at < 0) return { rows: [], faults: [{ row: null, text: 'csv.no_header' }] }
  const quotes = errors.filter(({ type }) => type === 'Quotes').map(({ row = 0 }) => row + 1)
  const rows = data.flatMap((cells, at) => {
    const isFilled = cells.some(cell => cell.trim())
    if (at <= header.at || !isFilled || quotes.includes(at + 1)) return []
    const named = columns.map(({ key }) => [key, cells[header.places.get(key) ?? -1]?.trim() ?? ''])
    return [{ row: at + 1, cells: Object.fromEntries(named) as Record<Key, string> }]
  })
  const faults: ImportError[] = [...new Set(quotes)].map(row => ({ row, text: 'csv.quote' }))
  const last = rows.at(-1)
  const [label, ...sums] = (data[(last?.row ?? 0) - 1] ?? []).map(cell => cell.trim()).filter(Boolean)
  if (last && label && TOTALS.has(normalizeHeader(label)) && sums.every(sum => /^[\d.,]+$/.test(toHalfWidth(sum)))) {
    rows.pop()
    faults.push({ row: last.row, text: 'csv.total', places: { name: label } })
  }
  if (rows.length === 0 && faults.length === 0) faults.push({ row: null, text: 'csv.empty' })
  return { rows, faults }
}

/** The first row that names every column that is needed, and where the columns stand. */
function findHeader<Key extends string>(rows: readonly (readonly string[])[], columns: readonly Column<Key>[]) {
  for (const [at, cells] of rows.entries()) {
    const names = cells.map(normalizeHeader)
    const places = new Map<Key, number>()
    for (const { key, names: known } of columns) {
      const taken = [...places.values()]
      const found = known.map(name => names.findIndex((each, place) => each === name && !taken.includes(place)))
      const place = found.find(each => each >= 0)
      if (place !== undefined) places.set(key, place)
    }
    if (columns.every(({ key, isNeeded }) => !isNeeded || places.has(key))) return { at, places }
  }
  return { at: -1, places: new Map<Key, number>() }
}
