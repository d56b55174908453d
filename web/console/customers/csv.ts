import { yieldEvery } from '../../ui/import/yield.ts'

/** Spreadsheets run a cell that starts like this as a formula. `readTable` removes the apostrophe that prevents it. */
const FORMULA = /^(?:[ "]*[=+\-@＝＋－＠]|[\t\r\n])/
/** In many regions Excel splits lines at semicolons and ignores our quotes, so a cell can also start inside a text. */
const INNER_FORMULA = /[;\t\r\n](?=[ "]*[=+\-@＝＋－＠])/g
const CHUNK_ROWS = 2000

const escapeParts = (cell: unknown) => (typeof cell === 'string' ? cell.replace(INNER_FORMULA, "$&'") : cell)

/** A CSV file with a byte order mark, which Excel needs to read it as UTF-8. */
export async function writeCsv<Item>(
  header: readonly string[],
  items: readonly Item[],
  cellsOf: (item: Item) => readonly unknown[],
): Promise<Blob> {
  const { unparse } = (await import('papaparse')).default
  const format = (rows: (readonly unknown[])[]) => {
    const escaped = rows.map(cells => cells.map(escapeParts))
    return new Blob([unparse(escaped, { escapeFormulae: FORMULA }), '\r\n'])
  }
  const parts = ['\ufeff', format([header])]
  const pause = yieldEvery()
  for (let at = 0; at < items.length; at += CHUNK_ROWS) {
    parts.push(format(items.slice(at, at + CHUNK_ROWS).map(cellsOf)))
    await pause()
  }
  return new Blob(parts, { type: 'text/csv' })
}
