// Turns the text of a CSV file into customers for the import API, and lists the rows that cannot be imported.
import type { AttributeView } from '../../api/types.ts'
import {
  type Column,
  type FileColumn,
  type Mapping,
  normalizeHeader,
  type Row,
  readTable,
  type TableError,
} from '../../ui/import/table.ts'
import { yieldEvery } from '../../ui/import/yield.ts'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { normalizeContact, VALUE_BYTES_MAX } from '../visitor/contact.ts'
import { type ColumnFormat, detectFormat, expandExponent, parseAttribute } from './import-values.ts'
import type { CustomerKey } from './words.ts'

/** The fields that identify a customer, in order of precedence. */
const IDENTIFIERS = ['session', 'user', 'email', 'phone'] as const
const FIELDS = ['name', 'email', 'phone', 'user', 'session'] as const
export const TITLES = {
  name: 'contact.name',
  email: 'contact.email',
  phone: 'contact.phone',
  user: 'contact.user_id',
  session: 'customers.session_id',
} as const

/** The header names of each field, best first. */
const HEADERS = {
  name: 'name fullname customername contactname displayname customer contact 姓名 客户姓名 客户名称 名称 联系人 昵称 称呼',
  email: 'email emailaddress mail emailadresse primaryemail email1value 邮箱 电子邮箱 邮箱地址 电子邮件 邮件',
  phone:
    'phone phonenumber mobile mobilephone mobilenumber telephone tel cell telefon phone1value 电话 手机 手机号 手机号码 电话号码 联系电话',
  user: 'userid externalid identifier user 用户id',
  session: 'sessionid session 会话id',
  given: 'firstname givenname vorname 名 名字',
  family: 'lastname familyname surname nachname 姓 姓氏',
}

const EMAIL = /^[^\s@<>,;:]+@[^\s@<>,;.]+(\.[^\s@<>,;.]+)+$/
/** Matches scientific notation, which spreadsheets use for long numbers and which drops the last digits. */
const ROUNDED = /^\d([.,]\d+)?e\+\d+$/i
const HAN = /^\p{Script=Han}+$/u
/** Google Contacts joins the email addresses or phone numbers that have the same label. */
const VALUE_SEPARATOR = ' ::: '
const LIST_FIELDS: readonly string[] = ['email', 'phone']
const SHOWN_CHARS_MAX = 60

export type NewCustomer = { [Field in (typeof FIELDS)[number]]?: string } & { attributes?: Record<string, string> }

export interface ImportRow extends Row {
  customer: NewCustomer
}

export interface Rejection extends TableError<CustomerKey> {
  cells?: Row['cells']
}

export interface ImportFile {
  rows: readonly ImportRow[]
  rejected: readonly Rejection[]
  /** The header of each column that is imported, by the key of its cells. */
  headers: ReadonlyMap<string, string>
  /** The headers of the other columns. */
  ignored: readonly string[]
  fileColumns: readonly FileColumn[]
  /** The attributes that a column can be mapped to. */
  attributes: readonly AttributeView[]
  /** The title and value of each field that the file sets. */
  preview: readonly { title: string; read(customer: NewCustomer): string | undefined }[]
}

export const failedFile = (error: Rejection): ImportFile => ({
  rows: [],
  rejected: [error],
  headers: new Map(),
  ignored: [],
  fileColumns: [],
  attributes: [],
  preview: [],
})

export const keyOf = ({ name }: AttributeView) => `attribute ${name}`

export async function readCustomers(
  text: string,
  attributes: readonly AttributeView[],
  t: (key: CustomerKey) => string,
  mapping: Mapping = new Map(),
): Promise<ImportFile> {
  const customColumns = attributes.map(attribute => ({
    key: keyOf(attribute),
    names: [attribute.title, attribute.name].map(normalizeHeader).filter(Boolean),
  }))
  // A custom attribute such as "Mobile" takes precedence over a built-in field's alias, but not over its export header.
  const customNames = new Set(customColumns.flatMap(({ names }) => names))
  const columns: Column[] = Object.entries(HEADERS).map(([key, names]) => ({
    key,
    names: names.split(' ').filter((name, at) => !customNames.has(name) || (at === 0 && key in TITLES)),
  }))
  const table = await readTable(text, [...columns, ...customColumns], mapping)
  const { rows: all, faults, headers, ignored, fileColumns, delimiter } = table
  if (!IDENTIFIERS.some(key => headers.has(key))) {
    const text = fileColumns.length > 0 ? 'import.no_identifier' : 'csv.empty'
    return { ...failedFile({ row: null, text }), fileColumns, attributes }
  }

  const used = attributes.filter(attribute => headers.has(keyOf(attribute)))
  const formatted = used.map(attribute => {
    const isFormatted = attribute.type === 'date' || attribute.type === 'number'
    const cells = isFormatted ? all.map(({ cells }) => cells[keyOf(attribute)] ?? '') : []
    return { attribute, format: detectFormat(cells, delimiter) }
  })
  const rows: ImportRow[] = []
  const rejected: Rejection[] = [...faults]
  const seen = new Map<string, number>()
  const pause = yieldEvery()
  for (const { row, cells } of all) {
    const result = toCustomer(cells, { headers, attributes: formatted })
    const rowError = 'text' in result ? result : checkIdentity(result, row, seen)
    if (rowError) rejected.push({ row, cells, ...rowError })
    else rows.push({ row, cells, customer: result as NewCustomer })
    if (row % 256 === 0) await pause()
  }
  const hasField = (field: string) => headers.has(field) || (field === 'name' && rows.some(row => row.customer.name))
  const preview: ImportFile['preview'] = [
    ...FIELDS.filter(hasField).map(field => ({ title: t(TITLES[field]), read: (each: NewCustomer) => each[field] })),
    ...used.map(({ name, title }) => ({ title: title || name, read: (each: NewCustomer) => each.attributes?.[name] })),
  ]
  return { rows, rejected, headers, ignored, fileColumns, attributes, preview }
}

type RowError = Pick<Rejection, 'text' | 'placeholders'>

interface Layout {
  headers: ReadonlyMap<string, string>
  attributes: readonly { attribute: AttributeView; format: ColumnFormat }[]
}

const shorten = (text: string) => truncate(sanitizeName(text), SHOWN_CHARS_MAX)
const singleLine = (text = '') => text.replace(/\s+/g, ' ')
const encoder = new TextEncoder()
const isTooLong = (text: string) => text.length * 3 > VALUE_BYTES_MAX && encoder.encode(text).length > VALUE_BYTES_MAX

function toCustomer(cells: Row['cells'], { headers, attributes }: Layout): NewCustomer | RowError {
  const rowError = (text: CustomerKey, key: string): RowError => ({
    text,
    placeholders: { name: shorten(headers.get(key) ?? key), value: shorten(cells[key] ?? ''), n: VALUE_BYTES_MAX },
  })
  const customer: NewCustomer = {}
  for (const field of FIELDS) {
    const cell = singleLine(field === 'name' ? fullName(cells) : cells[field])
    const texts = LIST_FIELDS.includes(field) ? cell.split(VALUE_SEPARATOR) : [cell]
    const values = texts.map(text => expandExponent(normalizeContact(field, text))).filter(Boolean)
    for (const [at, value] of values.entries()) {
      if (isTooLong(value)) return rowError('import.too_long', field)
      if (ROUNDED.test(value)) return rowError('import.rounded', field)
      if (field === 'email' && !EMAIL.test(value)) return rowError('import.invalid_email', field)
      if (field === 'phone' && value.replace(/\D/g, '').length < 3) return rowError('import.invalid_phone', field)
      // Programs that treat a phone number as a decimal number append ".0".
      const stored = field === 'phone' ? value.replace(/^(\d+)[.,]00?$/, '$1') : value
      if (at === 0) customer[field] = stored
      else customer.attributes = { ...customer.attributes, [`${field}_${at + 1}`]: stored }
    }
  }
  for (const { attribute, format } of attributes) {
    const key = keyOf(attribute)
    const cell = singleLine(cells[key])
    if (!cell) continue
    if (isTooLong(cell)) return rowError('import.too_long', key)
    const value = parseAttribute(attribute, cell, format)
    if (value === null) return rowError(`import.invalid_${attribute.type}` as CustomerKey, key)
    customer.attributes = { ...customer.attributes, [attribute.name]: value }
  }
  return customer
}

function fullName({ name, given = '', family = '' }: Row['cells']): string {
  // If the file also has a first name column, "Name" holds the last name.
  if (name && (!given || family || name.includes(given))) return name
  const last = family || name || ''
  return HAN.test(last + given) ? last + given : `${given} ${last}`
}

/** A name without case, accents and spaces, as the node compares it. */
const comparableName = (name = '') =>
  name
    .normalize('NFKD')
    .toLowerCase()
    .replace(/[\u0300-\u036f\s]/g, '')

/** Rejects a row without an identifier, and a duplicate, which would silently overwrite the earlier row. */
function checkIdentity(customer: NewCustomer, row: number, seen: Map<string, number>): RowError | null {
  const field = IDENTIFIERS.find(each => customer[each])
  if (!field) return { text: 'import.no_identity' }
  const value = customer[field] ?? ''
  // People share phones, so a number identifies a customer only together with the name.
  const identity = field === 'phone' ? `${value.replace(/\D/g, '')} ${comparableName(customer.name)}` : value
  const key = `${field} ${field === 'email' ? value.toLowerCase() : identity}`
  const earlier = seen.get(key)
  if (earlier) return { text: 'import.duplicate', placeholders: { value: shorten(value), n: earlier } }
  seen.set(key, row)
  return null
}
