// Converts the cells of an attribute column to the API's formats. The column's other cells decide an
// ambiguous value. If they cannot, it is rejected.
import type { AttributeView } from '../../api/types.ts'
import { toHalfWidth } from '../../ui/import/table.ts'

const YES = new Set(['true', 'yes', 'y', '1', 'wahr', 'ja', '是'])
const NO = new Set(['false', 'no', 'n', '0', 'falsch', 'nein', '否'])
const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')

const NUMERIC_DATE = /^(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)(?:$|[ t]\d{1,2}:\d\d)/

/** How a column writes dates and numbers. A field is undefined if no cell shows it, or if cells disagree. */
export interface ColumnFormat {
  /** The file's delimiter. */
  delimiter: string
  isDayFirst?: boolean | undefined
  decimalMark?: string | undefined
}

export function detectFormat(cells: readonly string[], delimiter: string): ColumnFormat {
  const [orders, marks] = [new Set<boolean>(), new Set<string>()]
  for (const text of cells.map(cell => withoutCurrency(fold(cell)))) {
    const [, first, , second] = NUMERIC_DATE.exec(text) ?? []
    if (Number(first) > 12 !== Number(second) > 12) orders.add(Number(first) > 12)
    const [, short, grouped] = /\d([.,])(?:\d\d?|\d{4,})[)-]?$|[.,]\d{3}([.,])\d{3}[)-]?$/.exec(text) ?? []
    if (short) marks.add(short)
    else if (grouped && text.includes('.') && text.includes(',')) marks.add(grouped)
    else if (grouped) marks.add(grouped === '.' ? ',' : '.')
  }
  const only = <Value>(values: Set<Value>) => (values.size === 1 ? [...values][0] : undefined)
  return { delimiter, isDayFirst: only(orders), decimalMark: only(marks) }
}

/** Returns null if the cell is not valid for the attribute. */
export function parseAttribute({ type, options }: AttributeView, cell: string, format: ColumnFormat): string | null {
  if (type === 'text') return cell
  const text = fold(cell)
  if (type === 'choice') return options.includes(cell) ? cell : (options.find(each => fold(each) === text) ?? null)
  if (type === 'boolean') return YES.has(text) ? 'true' : NO.has(text) ? 'false' : null
  return type === 'date' ? parseDate(text, format) : parseNumber(withoutCurrency(text), format)
}

const fold = (text: string) => toHalfWidth(text).toLowerCase()
const withoutCurrency = (text: string) => text.replace(/\s*\p{Sc}\s*/u, '')

/** Expands scientific notation such as 2.5000E+04, unless rounding has dropped digits. */
export function expandExponent(text: string): string {
  const [, whole = '', fraction = '', exponent] = /^(-?\d)[.,](\d+)e\+(\d+)$/i.exec(text) ?? []
  const places = Number(exponent)
  if (!exponent || fraction.length < places) return text
  return `${whole}${fraction.slice(0, places)}.${fraction.slice(places)}`.replace(/\.0*$/, '')
}

function parseNumber(cell: string, { delimiter, decimalMark }: ColumnFormat): string | null {
  const text = expandExponent(cell)
    .replace('−', '-')
    // Accounting formats write negative numbers as (7.25) or 7.25-.
    .replace(/^\((.+)\)$|^(.+)-$/, '-$1$2')
    .replace(/(\d)[ '’](?=\d{3}\b)/g, '$1')
  // In 1,234 and 1.234, the separator can mark thousands or decimals. Comma-delimited files do not use decimal commas.
  const [, mark] = /^[+-]?[1-9]\d{0,2}([.,])\d{3}$/.exec(text) ?? []
  if (mark && decimalMark) return String(Number(text.replace(mark, mark === decimalMark ? '.' : '')))
  if (mark === ',' || (mark && delimiter !== ',')) return null
  let plain: string
  if (/^[+-]?(\d*|[1-9]\d{0,2}(,\d{3})+)(\.\d+)?$/.test(text)) plain = text.replaceAll(',', '')
  else if (/^[+-]?(\d+|[1-9]\d{0,2}(\.\d{3})+)(,\d+)?$/.test(text)) plain = text.replaceAll('.', '').replace(',', '.')
  else return null
  const number = Number(plain)
  return Math.abs(number) <= Number.MAX_SAFE_INTEGER ? String(number) : null
}

function parseDate(cell: string, { isDayFirst }: ColumnFormat): string | null {
  const text = cell.replace(/[ t]\d{1,2}:\d\d.*$/, '')
  const [, ...yearFirst] = /^(\d{4}) ?[-/.年] ?(\d\d?) ?[-/.月] ?(\d\d?) ?日?$/.exec(text) ?? []
  if (yearFirst.length > 0) return isoDate(yearFirst)
  const named = /^(?:(\d\d?)[ -]([a-z]{3,9})|([a-z]{3,9})\.? (\d\d?)),?[ -](\d{4}|\d\d)$/.exec(text)
  if (named) {
    const month = MONTHS.indexOf((named[2] ?? named[3] ?? '').slice(0, 3)) + 1
    return isoDate([fullYear(named[5]), month, named[1] ?? named[4]].map(String))
  }
  const [, first = '', mark, second = '', digits] = NUMERIC_DATE.exec(text) ?? []
  if (!mark) return null
  const year = fullYear(digits)
  const [dayFirst, monthFirst] = [isoDate([year, second, first]), isoDate([year, first, second])]
  // Only countries that put the day first write dates with periods.
  if (mark === '.' || dayFirst === monthFirst) return dayFirst
  if (!dayFirst || !monthFirst) return dayFirst ?? monthFirst
  if (isDayFirst === undefined) return null
  return isDayFirst ? dayFirst : monthFirst
}

/** Excel reads the years 00 to 29 as 2000 to 2029, and 30 to 99 as 1930 to 1999. */
const fullYear = (year = '') => (year.length === 2 ? `${Number(year) < 30 ? 20 : 19}${year}` : year)

function isoDate(parts: readonly string[]): string | null {
  const iso = parts.map(part => part.padStart(2, '0')).join('-')
  return new Date(iso).toJSON()?.startsWith(iso) ? iso : null
}
