import { afterEach, describe, expect, it, vi } from 'vitest'
import type { AttributeView } from '../../api/types.ts'
import { ApiError } from '../../protocol/api.ts'
import { consoleEn } from '../../ui/words/console-en.ts'
import { consoleZhCN } from '../../ui/words/console-zh-CN.ts'
import { customersEn } from '../../ui/words/customers-en.ts'
import { customersZhCN } from '../../ui/words/customers-zh-CN.ts'
import { visitorEn } from '../../ui/words/visitor-en.ts'
import { visitorZhCN } from '../../ui/words/visitor-zh-CN.ts'
import { createTranslator } from '../../ui/words.ts'
import type { Customer } from './customer.ts'
import { collectCustomers, customersCsv } from './export.ts'
import { type ImportRow, type NewCustomer, readCustomers } from './import-rows.ts'
import { parseAttribute } from './import-values.ts'
import { Importer } from './importer.ts'
import type { CustomerTranslator } from './words.ts'

const attribute = (name: string, type: AttributeView['type'], title = '', options: string[] = []): AttributeView => ({
  whose: 'visitor',
  name,
  type,
  title,
  options,
})
const ATTRIBUTES = [attribute('plan', 'choice', 'Membership', ['Free', 'Pro']), attribute('balance', 'number')]

async function read(text: string, mapping: [number, string | null][] = []) {
  const file = await readCustomers(text, [...ATTRIBUTES, attribute('since', 'date')], key => key, new Map(mapping))
  return {
    customers: file.rows.map(({ customer }) => customer),
    rejected: file.rejected.map(({ row, text }) => `${row} ${text}`),
    ignored: file.ignored,
  }
}

const customer = (session: string, fields: Partial<Customer> = {}): Customer => ({
  session,
  visitor: session,
  user: null,
  name: null,
  email: null,
  phone: null,
  identified: false,
  attributes: {},
  channel: 'web',
  state: 'closed',
  conversations: 0,
  at_ms: 1_000_000,
  blocked_until_ms: null,
  ...fields,
})

afterEach(() => void vi.useRealTimers())

describe('reading a file', () => {
  it('finds the columns below a title, and lists those that it ignores', async () => {
    const text =
      'Customer\n\nFirst name;Last name;E-Mail;MEMBERSHIP;Fax\nAda;Byron;ａｄａ@home.example;pro;1\n小美;王;mei@home.example;;'
    expect(await read(text)).toEqual({
      customers: [
        { name: 'Ada Byron', email: 'ada@home.example', attributes: { plan: 'Pro' } },
        { name: '王小美', email: 'mei@home.example' },
      ],
      rejected: [],
      ignored: ['Fax'],
    })
  })

  it('keeps all values in a cell of Google Contacts', async () => {
    const text = 'E-mail 1 - Value,Phone 1 - Value\na@home.example ::: b@home.example,\n,5550100 ::: 5550101\n,5550102'
    const { rows } = await readCustomers(text, [], key => key)
    expect(rows.map(row => row.customer)).toEqual([
      { email: 'a@home.example', attributes: { email_2: 'b@home.example' } },
      { phone: '5550100', attributes: { phone_2: '5550101' } },
      { phone: '5550102' },
    ])
  })

  it('rejects each bad row with its cause and keeps the others', async () => {
    const rows = [
      'Ada,ada@home.example,,',
      'Twice,ADA@home.example,,',
      'Nobody,,,',
      'Typo,ada@,,',
      'Rounded,,1.38E+10,',
      'Gold,gold@home.example,,Gold',
      `${'长'.repeat(86)},long@home.example,,`,
      'Mei,,13800138000.0,',
    ]
    const { customers, rejected } = await read(['Name,Email,Phone,plan', ...rows].join('\n'))
    expect(customers).toEqual([
      { name: 'Ada', email: 'ada@home.example' },
      { name: 'Mei', phone: '13800138000' },
    ])
    const causes = ['duplicate', 'no_identity', 'invalid_email', 'rounded', 'invalid_choice', 'too_long']
    expect(rejected).toEqual(causes.map((cause, at) => `${at + 3} import.${cause}`))
  })

  it('keeps people who share a phone, and rejects only a repeated person', async () => {
    const { customers, rejected } = await read('Name,Phone\nZoë,555 0100\nTom,5550100\nZOE,(555) 0100')
    expect(customers.map(({ name }) => name)).toEqual(['Zoë', 'Tom'])
    expect(rejected).toEqual(['4 import.duplicate'])
  })

  it('rejects a file without a column that identifies customers', async () => {
    expect((await read('Name,plan\nAda,Pro')).rejected).toEqual(['null import.no_identifier'])
  })

  it.each([
    ['unknown headers', 'Kunden\n\nWer;Adresse\nAda;ada@home.example'],
    ['a title like a column name', 'Customer\nWer;Adresse\nAda;ada@home.example'],
    ['no header', 'Ada;ada@home.example'],
    ['misleading headers', 'Email,Phone\nAda,ada@home.example'],
  ])('maps the columns of a file with %s', async (_, text) => {
    const mapped = await read(text, [
      [0, 'name'],
      [1, 'email'],
    ])
    expect(mapped).toEqual({ customers: [{ name: 'Ada', email: 'ada@home.example' }], rejected: [], ignored: [] })
  })

  it('keeps the rows above a value that looks like a column name', async () => {
    const { customers } = await read('Type,Address\nLead,ada@home.example\nCustomer,bo@home.example', [[1, 'email']])
    expect(customers).toEqual([{ email: 'ada@home.example' }, { email: 'bo@home.example' }])
  })

  it('reads a file with one column', async () => {
    expect((await read('Email\nada@home.example')).customers).toEqual([{ email: 'ada@home.example' }])
  })

  it('leaves out a known column on request', async () => {
    const mapped = await read('Name,Email\nAda,ada@home.example', [[0, null]])
    expect(mapped).toMatchObject({ customers: [{ email: 'ada@home.example' }], ignored: ['Name'] })
    expect(mapped.customers[0]).not.toHaveProperty('name')
  })

  it.each([
    ['since', ['05/03/2024', '23/11/2023'], '2024-03-05'],
    ['since', ['05/03/2024', '11/23/2023 9:30'], '2024-05-03'],
    ['since', ['05/03/2024', '23/11/2023', '11/23/2023'], undefined],
    ['since', ['3/5/25', '11/23/24'], '2025-03-05'],
    ['balance', ['1.234 €', '7,25 €'], '1234'],
    ['balance', ['1.234', '7,25'], '1234'],
    ['balance', ['1.234', '7.25'], '1.234'],
    ['balance', ['1,234', '1,000,000'], '1234'],
    ['balance', ['1,234', '7,25', '7.25'], undefined],
  ])('decides the format of %s once for the column %j', async (name, cells, value) => {
    const { customers } = await read([`User ID;${name}`, ...cells.map((cell, at) => `u${at};${cell}`)].join('\n'))
    expect(customers.find(({ user }) => user === 'u0')?.attributes?.[name]).toBe(value)
  })

  it.each([
    ['number', '1,234.50', ',', '1234.5'],
    ['number', '1.234,50', ';', '1234.5'],
    ['number', '−1 234,5', ';', '-1234.5'],
    ['number', '1.234', ',', '1.234'],
    ['number', '1.234', ';', null],
    ['number', '1,234', ',', null],
    ['number', '12345678901234567890', ',', null],
    ['number', '-', ',', null],
    ['number', '(7.25)', ',', '-7.25'],
    ['number', '7,25-', ';', '-7.25'],
    ['number', '2.5000E+04', ',', '25000'],
    ['number', '1.38E+10', ',', null],
    ['date', '2026/1/31 0:00', ',', '2026-01-31'],
    ['date', '2026年1月31日', ',', '2026-01-31'],
    ['date', '01.02.2026', ';', '2026-02-01'],
    ['date', '1/31/2026', ',', '2026-01-31'],
    ['date', '5-Dec-2024', ',', '2024-12-05'],
    ['date', 'March 4, 2025', ',', '2025-03-04'],
    ['date', '5-Mar-25', ',', '2025-03-05'],
    ['date', '3/15/85', ',', '1985-03-15'],
    ['number', '$1,200.00', ',', '1200'],
    ['number', '($7.25)', ',', '-7.25'],
    ['number', '1.200,50 €', ';', '1200.5'],
    ['date', '4 Foo 2025', ',', null],
    ['date', '01/02/2026', ',', null],
    ['date', '2026-02-30', ',', null],
    ['boolean', 'TRUE', ',', 'true'],
    ['boolean', '否', ',', 'false'],
    ['boolean', 'maybe', ',', null],
  ] as const)('reads the %s %s in a file with "%s" as %s', (type, cell, delimiter, value) => {
    expect(parseAttribute(attribute('a', type), cell, { delimiter })).toBe(value)
  })
})

describe('exporting', () => {
  it.each([
    ['en', { ...consoleEn, ...visitorEn, ...customersEn }],
    ['zh-CN', { ...consoleZhCN, ...visitorZhCN, ...customersZhCN }],
  ])('an export in %s escapes formulas and imports unchanged', async (language, words) => {
    const details = { name: '=1+"2", 王', email: 'mei@home.example', phone: '+86 138', user: 'u1' }
    const attributes = { plan: 'Pro', balance: '-7.5' }
    const t = createTranslator(words, language) as CustomerTranslator
    const text = await (await customersCsv([customer('s1', { ...details, attributes })], ATTRIBUTES, t)).text()
    expect(text).toContain(`"'=1+""2"", 王",mei@home.example,'+86 138,u1,Pro,'-7.5,`)
    expect((await read(text)).customers).toEqual([{ ...details, attributes, session: 's1' }])
  })

  it('an export imports unchanged after a spreadsheet has saved it', async () => {
    const { parse, unparse } = (await import('papaparse')).default
    const all = [...ATTRIBUTES, attribute('since', 'date')]
    const people = [
      { name: '1/2', phone: '02079460148', user: '007', attributes: { balance: '-12', since: '2024-03-05' } },
      { name: 'Mar 5', phone: '8613800138000', user: '1E5', attributes: { balance: '123456789012' } },
    ]
    const t = createTranslator({ ...consoleEn, ...visitorEn, ...customersEn }, 'en') as CustomerTranslator
    const customers = people.map((fields, at) => customer(`s${at}`, fields as Partial<Customer>))
    const { data } = parse<string[]>(await (await customersCsv(customers, all, t)).text(), { skipEmptyLines: true })
    // Like Excel, this drops leading zeros, rounds long numbers and rewrites dates.
    const convert = (cell: string) => {
      if (cell && Number.isFinite(Number(cell)))
        return Number(cell) < 1e11 ? Number(cell) : Number(cell).toExponential(5)
      return /^(?:\d+[/-]\d|Mar \d)/.test(cell) ? '3/5/2024' : cell
    }
    const saved = unparse(data.map(cells => cells.map(convert)))
    expect((await read(saved)).customers).toEqual(people.map((fields, at) => ({ ...fields, session: `s${at}` })))
  })

  it('includes a customer who becomes active during the export', async () => {
    const pages = [
      { customers: [customer('a')], next: 'a', partial: false },
      { customers: [], next: 'b', partial: false },
      { customers: [customer('c', { at_ms: 1 })], next: null, partial: false },
      { customers: [customer('b', { at_ms: 2_000_000 }), customer('a'), customer('c', { at_ms: 1 })], next: 'c' },
    ]
    const get = async () => pages.shift() as never
    const found = await collectCustomers({ get }, '', new AbortController().signal, () => {})
    expect(found.map(({ session }) => session)).toEqual(['a', 'c', 'b'])
  })

  it('fails instead of leaving out the customers of a missing shard', async () => {
    vi.useFakeTimers()
    const get = async () => ({ customers: [customer('a')], next: null, partial: true }) as never
    const result = collectCustomers({ get }, '', new AbortController().signal, () => {}).catch(error => error.status)
    await vi.runAllTimersAsync()
    expect(await result).toBe(503)
  })
})

describe('sending', () => {
  function start(customers: NewCustomer[], respond: (batch: NewCustomer[], importer: Importer) => unknown = () => {}) {
    const rows: ImportRow[] = customers.map((customer, at) => ({ row: at + 2, cells: {}, customer }))
    const batches: NewCustomer[][] = []
    const write = async (_method: string, _path: string, body: unknown) => {
      const batch = (body as { customers: NewCustomer[] }).customers
      batches.push(batch)
      return { rejected: respond(batch, importer) ?? [] } as never
    }
    const importer: Importer = new Importer({ write }, rows)
    return { importer, batches }
  }
  const many = (count: number, name = '') => Array.from({ length: count }, (_, at) => ({ user: `u${at}`, name }))

  it('keeps every batch within the byte limit of the API', async () => {
    const customers = many(600, '长'.repeat(300))
    const { importer, batches } = start(customers)
    await importer.run()
    expect(batches.flat()).toEqual(customers)
    for (const batch of batches) expect(new Blob([JSON.stringify({ customers: batch })]).size).toBeLessThan(256 * 1024)
  })

  it('collects the rows of all batches that share a phone', async () => {
    const rows: ImportRow[] = many(502).map((customer, at) => ({ row: at + 2, cells: {}, customer }))
    const importer = new Importer({ write: async () => ({ rejected: [], shared_phones: [1] }) as never }, rows)
    await importer.run()
    expect(importer.state.sharedPhones).toEqual([3, 503])
  })

  it('stops after the current batch and resumes with the next', async () => {
    const { importer, batches } = start(many(700), (_, running) => running.stop())
    await importer.run()
    expect(importer.state).toMatchObject({ status: 'stopped', processed: 500, problem: null })
    await importer.run()
    expect(importer.state).toMatchObject({ status: 'done', processed: 700 })
    expect(batches.map(({ length }) => length)).toEqual([500, 200])
  })

  it('sends a batch again after a temporary failure', async () => {
    vi.useFakeTimers()
    const { importer, batches } = start(many(3), () => {
      if (batches.length === 1) throw new ApiError(503)
    })
    await Promise.all([importer.run(), vi.runAllTimersAsync()])
    expect(batches).toEqual([many(3), many(3)])
    expect(importer.state).toMatchObject({ status: 'done', processed: 3 })
  })
})
