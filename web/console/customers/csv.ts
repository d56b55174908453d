import { yieldEvery } from '../../ui/import/yield.ts'

/** Spreadsheets run a cell that starts like this as a formula. `readTable` removes the apostrophe that prevents it. */
const FORMULA = /^[=+\-@＝＋－＠\t\r]/
const CHUNK_ROWS = 2000

/** A CSV file with a byte order mark, which Excel needs to read it as UTF-8. */
export async function writeCsv<Item>(
  header: readonly string[],
  items: readonly Item[],
  cellsOf: (item: Item) => readonly unknown[],
): Promise<Blob> {
  const { unparse } = (await import('papaparse')).default
  const format = (rows: (readonly unknown[])[]) => new Blob([unparse(rows, { escapeFormulae: FORMULA }), '\r\n'])
  const parts = ['\ufeff', format([header])]
  const pause = yieldEvery()
  for (let at = 0; at < items.length; at += CHUNK_ROWS) {
    parts.push(format(items.slice(at, at + CHUNK_ROWS).map(cellsOf)))
    await pause()
  }
  return new Blob(parts, { type: 'text/csv' })
}
