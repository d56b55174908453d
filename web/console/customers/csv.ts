import { guardCell } from '../../ui/import/cell-guard.ts'
import { yieldEvery } from '../../ui/import/yield.ts'

const CHUNK_ROWS = 2000

/** A string stays text in a spreadsheet. A `value` is left for the spreadsheet to interpret. */
export type Cell = string | number | { value: string } | null | undefined

const textOf = (cell: Cell) => (typeof cell === 'string' ? guardCell(cell) : cell instanceof Object ? cell.value : cell)

/** A CSV file with a byte order mark, which Excel needs to read it as UTF-8. */
export async function writeCsv<Item>(
  header: readonly string[],
  items: readonly Item[],
  cellsOf: (item: Item) => readonly Cell[],
): Promise<Blob> {
  const { unparse } = (await import('papaparse')).default
  const format = (rows: (readonly Cell[])[]) => new Blob([unparse(rows.map(cells => cells.map(textOf))), '\r\n'])
  const parts = ['\ufeff', format([header])]
  const pause = yieldEvery()
  for (let at = 0; at < items.length; at += CHUNK_ROWS) {
    parts.push(format(items.slice(at, at + CHUNK_ROWS).map(cellsOf)))
    await pause()
  }
  return new Blob(parts, { type: 'text/csv' })
}
