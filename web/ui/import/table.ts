// Reads a CSV file as spreadsheets save it: with any common delimiter, title rows, empty rows and a totals row.
import type { importEn } from '../words/import-en.ts'
import { unguardCell } from './cell-guard.ts'
import { yieldEvery } from './yield.ts'

export interface Column<Key extends string = string> {
  key: Key
  /** Accepted header names, best first, in the form that `normalizeHeader` returns. */
  names: readonly string[]
  isRequired?: boolean
}

export interface Row<Key extends string = string> {
  /** The row number in the spreadsheet, starting at 1. */
  row: number
  cells: Readonly<Record<Key, string>>
}

/** `Text` is the key of the message. Importers add their own keys to those of `words/import-en.ts`. */
export interface TableError<Text extends string = keyof typeof importEn> {
  /** Null if the error concerns the whole file. */
  row: number | null
  text: Text
  placeholders?: Readonly<Record<string, string | number>>
}

export interface Table<Key extends string = string> {
  rows: readonly Row<Key>[]
  faults: readonly TableError[]
  delimiter: string
  /** The header cell of each column that was found. */
  headers: ReadonlyMap<Key, string>
  /** The header cells that match no column. */
  ignored: readonly string[]
  /** Every column of the file that has a header or a value. */
  fileColumns: readonly FileColumn<Key>[]
}

export interface FileColumn<Key extends string = string> {
  index: number
  /** The header cell, or the column's number if it has none. */
  title: string
  example: string
  key: Key | null
}

/** The user's choices, by column index, which override the header names. Null leaves a column out. */
export type Mapping<Key extends string = string> = ReadonlyMap<number, Key | null>

/** The first cell of a totals row. */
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
/** The number of rows at the start of the file that are searched for the header. */
const HEADER_ROW_MAX = 100

/** Converts full-width letters and digits, such as Ａ and ４, which Chinese input methods produce. */
export const toHalfWidth = (text: string) => text.normalize('NFKC')

/** Returns only the letters and digits of a header, in lowercase and half width. */
export const normalizeHeader = (text: string) =>
  toHalfWidth(text)
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, '')

/** With a `mapping`, even an empty one, the file needs no known header. */
export async function readTable<Key extends string>(
  text: string,
  columns: readonly Column<Key>[],
  mapping?: Mapping<Key>,
): Promise<Table<Key>> {
  const { parse } = (await import('papaparse')).default
  // Row numbers and multi-line cells must not depend on the system that saved the file.
  const normalized = text.replace(/\r\n?/g, '\n')
  const split = (delimiter: string, preview = 0) => parse<string[]>(normalized, { delimiter, newline: '\n', preview })
  const starts = DELIMITERS.map(delimiter => ({ delimiter, rows: split(delimiter, HEADER_ROW_MAX).data }))
  const named = starts
    .map(start => ({ ...start, ...findHeader(start.rows, columns) }))
    .reduce((a, b) => (b.positions.size > a.positions.size ? b : a))
  const guessed = guessHeader(starts)
  // A title or a value such as "Customer" can look like a column name.
  const isDoubtful = named.at < 0 || (named.positions.size === 1 && (isData(named.cells) || filled(named.cells) === 1))
  const header =
    mapping && isDoubtful ? { ...guessed, positions: findHeader([guessed.cells], columns).positions } : named
  for (const [index, key] of mapping ?? []) {
    for (const [other, at] of header.positions) if (at === index) header.positions.delete(other)
    if (key !== null) header.positions.set(key, index)
  }
  const layout = describeColumns(header)
  if (header.cells.length === 0) return { rows: [], faults: [{ row: null, text: 'csv.no_header' }], ...layout }

  const { data, errors } = split(header.delimiter)
  const width = header.cells.length
  const pause = yieldEvery()
  const badQuotes = new Set(errors.filter(({ type }) => type === 'Quotes').map(({ row = 0 }) => row))
  const rows: Row<Key>[] = []
  const faults: TableError[] = []
  for (const [at, cells] of data.entries()) {
    const row = at + 1
    if (row % 256 === 0) await pause()
    if (badQuotes.has(at)) faults.push({ row, text: 'csv.invalid_quote' })
    else if (at <= header.at || !cells.some(cell => cell.trim())) continue
    else if (cells.slice(width).some(cell => cell.trim()))
      faults.push({ row, text: 'csv.extra_cells', placeholders: { name: header.delimiter.replace('\t', 'Tab') } })
    else {
      const cellOf = (key: Key) => unguardCell(cells[header.positions.get(key) ?? -1]?.trim() ?? '')
      rows.push({ row, cells: Object.fromEntries(columns.map(({ key }) => [key, cellOf(key)])) as Record<Key, string> })
    }
  }
  const last = rows[rows.length - 1]
  const [label, ...sums] = (data[(last?.row ?? 0) - 1] ?? []).map(cell => cell.trim()).filter(Boolean)
  if (last && label && TOTALS.has(normalizeHeader(label)) && sums.every(sum => /^[\d.,]+$/.test(toHalfWidth(sum)))) {
    rows.pop()
    faults.push({ row: last.row, text: 'csv.totals_row', placeholders: { name: label } })
  }
  if (rows.length === 0 && faults.length === 0) faults.push({ row: null, text: 'csv.empty' })
  return { rows, faults, ...layout }
}

interface Start {
  delimiter: string
  /** The first rows of the file. */
  rows: readonly (readonly string[])[]
}

interface Header<Key> extends Start {
  at: number
  cells: readonly string[]
  positions: ReadonlyMap<Key, number>
}

function describeColumns<Key extends string>({ delimiter, rows, at, cells, positions }: Header<Key>) {
  const keys = new Map(Array.from(positions, ([key, index]) => [index, key]))
  const fileColumns = cells.flatMap((cell, index) => {
    const example =
      rows
        .slice(at + 1)
        .map(row => row[index]?.trim())
        .find(Boolean) ?? ''
    return cell.trim() || example
      ? { index, title: cell.trim() || `#${index + 1}`, example: unguardCell(example), key: keys.get(index) ?? null }
      : []
  })
  const headers = new Map(Array.from(positions, ([key, index]) => [key, cells[index]?.trim() || `#${index + 1}`]))
  const ignored = fileColumns.filter(({ key }) => key === null).map(({ title }) => title)
  return { delimiter, headers, ignored, fileColumns }
}

const filled = (cells: readonly string[]) => cells.filter(cell => cell.trim()).length
const isData = (cells: readonly string[]) => cells.some(cell => /\S@\S|^[\d\s()+-]{5,}$/.test(toHalfWidth(cell)))

/** Finds the table in a file without known column names. A first row with an address or a number is data. */
function guessHeader(starts: readonly Start[]) {
  const splitRows = ({ rows }: Start) => rows.filter(cells => cells.length > 1).length
  const start = starts.reduce((a, b) => (splitRows(b) > splitRows(a) ? b : a))
  const most = Math.max(0, ...start.rows.map(filled))
  // Title rows have one cell.
  const first = start.rows.findIndex(cells => filled(cells) >= Math.min(2, most || 1) || isData(cells))
  const cells = start.rows[first] ?? []
  if (!isData(cells)) return { ...start, at: first, cells }
  return { ...start, at: first - 1, cells: Array<string>(Math.max(...start.rows.map(row => row.length))).fill('') }
}

/** Finds the first row that names the most columns, including all required ones, and their positions. */
function findHeader<Key extends string>(rows: readonly (readonly string[])[], columns: readonly Column<Key>[]) {
  let best = { at: -1, cells: [] as readonly string[], positions: new Map<Key, number>() }
  for (const [at, cells] of rows.entries()) {
    const names = cells.map(normalizeHeader)
    const positions = new Map<Key, number>()
    for (const { key, names: known } of columns) {
      const usedColumns = [...positions.values()]
      const found = known.map(name =>
        names.findIndex((each, columnIndex) => each === name && !usedColumns.includes(columnIndex)),
      )
      const columnIndex = found.find(each => each >= 0)
      if (columnIndex !== undefined) positions.set(key, columnIndex)
    }
    const isComplete = columns.every(({ key, isRequired }) => !isRequired || positions.has(key))
    if (isComplete && positions.size > best.positions.size) best = { at, cells, positions }
  }
  return best
}
