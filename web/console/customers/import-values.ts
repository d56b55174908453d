// Converts the cells of an attribute column to the API's formats. An ambiguous value is rejected, never guessed.
import type { AttributeView } from '../../api/types.ts'
import { toHalfWidth } from '../../ui/import/table.ts'

const YES = new Set(['true', 'yes', 'y', '1', 'wahr', 'ja', '是'])
const NO = new Set(['false', 'no', 'n', '0', 'falsch', 'nein', '否'])
const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')

/** Returns null if the cell is not valid for the attribute. `delimiter` is the file's delimiter. */
export function parseAttribute({ type, options }: AttributeView, cell: string, delimiter: string): string | null {
  if (type === 'text') return cell
  const text = fold(cell)
  if (type === 'choice') return options.includes(cell) ? cell : (options.find(each => fold(each) === text) ?? null)
  if (type === 'boolean') return YES.has(text) ? 'true' : NO.has(text) ? 'false' : null
  return type === 'date' ? parseDate(text) : parseNumber(text, delimiter)
}

const fold = (text: string) => toHalfWidth(text).toLowerCase()

/** Expands scientific notation such as 2.5000E+04, unless rounding has dropped digits. */
export function expandExponent(text: string): string {
  const [, whole = '', fraction = '', exponent] = /^(-?\d)[.,](\d+)e\+(\d+)$/i.exec(text) ?? []
  const places = Number(exponent)
  if (!exponent || fraction.length < places) return text
  return `${whole}${fraction.slice(0, places)}.${fraction.slice(places)}`.replace(/\.0*$/, '')
}

function parseNumber(cell: string, delimiter: string): string | null {
  const text = expandExponent(cell)
    .replace('−', '-')
    // Accounting formats write negative numbers as (7.25) or 7.25-.
    .replace(/^\((.+)\)$|^(.+)-$/, '-$1$2')
    .replace(/(\d)[ '’](?=\d{3}\b)/g, '$1')
  // In 1,234 and 1.234, the separator can mark thousands or decimals. Comma-delimited files do not use decimal commas.
  const [, mark] = /^[+-]?[1-9]\d{0,2}([.,])\d{3}$/.exec(text) ?? []
  if (mark === ',' || (mark && delimiter !== ',')) return null
  let plain: string
  if (/^[+-]?(\d*|[1-9]\d{0,2}(,\d{3})+)(\.\d+)?$/.test(text)) plain = text.replaceAll(',', '')
  else if (/^[+-]?(\d+|[1-9]\d{0,2}(\.\d{3})+)(,\d+)?$/.test(text)) plain = text.replaceAll('.', '').replace(',', '.')
  else return null
  const number = Number(plain)
  return Math.abs(number) <= Number.MAX_SAFE_INTEGER ? String(number) : null
}

function parseDate(cell: string): string | null {
  const text = cell.replace(/[ t]\d{1,2}:\d\d.*$/, '')
  const [, ...yearFirst] = /^(\d{4}) ?[-/.年] ?(\d\d?) ?[-/.月] ?(\d\d?) ?日?$/.exec(text) ?? []
  if (yearFirst.length > 0) return isoDate(yearFirst)
  const named = /^(?:(\d\d?)[ -]([a-z]{3,9})|([a-z]{3,9})\.? (\d\d?)),?[ -](\d{4})$/.exec(text)
  if (named) {
    const month = MONTHS.indexOf((named[2] ?? named[3] ?? '').slice(0, 3)) + 1
    return isoDate([named[5], month, named[1] ?? named[4]].map(String))
  }
  const [, first = '', mark, second = '', year = ''] = /^(\d\d?)([-/.])(\d\d?)\2(\d{4})$/.exec(text) ?? []
  if (!mark) return null
  const [dayFirst, monthFirst] = [isoDate([year, second, first]), isoDate([year, first, second])]
  // Only countries that put the day first write dates with periods.
  if (mark === '.' || dayFirst === monthFirst) return dayFirst
  return dayFirst && monthFirst ? null : (dayFirst ?? monthFirst)
}

function isoDate(parts: readonly string[]): string | null {
  const iso = parts.map(part => part.padStart(2, '0')).join('-')
  return new Date(iso).toJSON()?.startsWith(iso) ? iso : null
}
