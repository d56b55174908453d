import { describe, expect, it } from 'vitest'
import { decode, type Encoding, initialEncoding } from '../../ui/import/encoding.ts'
import { readTableFile } from '../../ui/import/file.ts'
import { readCanned } from './canned-import.ts'
import { readPeople } from './people-import.ts'

const teams = [{ team: 't1', name: 'Returns', accept_s: 0, helps: false, shares: true }]

/** Maps each character of a legacy encoding to its bytes. */
function codesOf(encoding: Encoding) {
  const decoder = new TextDecoder(encoding)
  const codes = new Map<string, number[]>()
  for (let lead = 0x80; lead <= 0xff; lead++)
    for (const bytes of [[lead], ...Array.from({ length: 0xbf }, (_, index) => [lead, 0x40 + index])]) {
      const char = decoder.decode(Uint8Array.from(bytes))
      if (char.length === 1 && !codes.has(char)) codes.set(char, bytes)
    }
  return codes
}

function encode(text: string, encoding: Encoding, hasBom = false): Uint8Array {
  const marked = hasBom ? `\ufeff${text}` : text
  if (encoding === 'utf-8') return new TextEncoder().encode(marked)
  if (encoding.startsWith('utf-16')) {
    const bytes = Buffer.from(marked, 'utf16le')
    return Uint8Array.from(encoding === 'utf-16be' ? bytes.swap16() : bytes)
  }
  const codes = codesOf(encoding)
  return Uint8Array.from([...text].flatMap(char => (char < '\x80' ? char.charCodeAt(0) : (codes.get(char) ?? []))))
}

const chinese = 'shortcut,text,team\npolicy,"签收后 30 天内，可以免费退换",\npole,新的杆子今天寄出,Returns\n'
const western = 'shortcut,text,team\npreis,"Schöne Grüße, das kostet 5 Euro",\ngroesse,Größe wählen,Returns\n'

describe('canned replies are parsed identically', () => {
  it.each<[string, string, Encoding, boolean]>([
    ['UTF-8', chinese, 'utf-8', false],
    ['UTF-8 with a BOM', chinese, 'utf-8', true],
    ['UTF-16 with a BOM', chinese, 'utf-16le', true],
    ['big-endian UTF-16', chinese, 'utf-16be', true],
    ['GB18030', chinese, 'gb18030', false],
    ['Windows-1252', western, 'windows-1252', false],
    ['Windows-1252 with capitals', 'shortcut,text\na,Ärger bei 30 °C\nb,Änderung\n', 'windows-1252', false],
    ['Windows-1251', 'shortcut,text\nпривет,Здравствуйте! Чем помочь?\nbye,До свидания\n', 'windows-1251', false],
    ['GBK with Chinese shortcuts', '快捷词,内容\n退货,七天内可以退货\n发货,今天发货\n', 'gb18030', false],
    ['Big5', '快捷詞,內容\n退貨,簽收後七天內可以退貨\n運費,滿千元免運費\n', 'big5', false],
    ['Shift-JIS', 'shortcut,text\n返品,返品は三十日以内です\nhi,こんにちは\n', 'shift_jis', false],
    ['EUC-KR', 'shortcut,text\n반품,반품은 삼십 일 이내에 가능합니다\nhi,안녕하세요\n', 'euc-kr', false],
  ])('from %s', async (_, text, encoding, hasBom) => {
    expect((await readCanned(text, teams)).rows).toHaveLength(2)
    const bytes = encode(text, encoding, hasBom)
    expect(decode(bytes, encoding)).toBe(text)
    // A legacy encoding must be chosen, and is never misread before that.
    const error = { row: null, text: 'csv.wrong_encoding', placeholders: { name: 'UTF-8' } }
    expect(decode(bytes, initialEncoding(bytes))).toEqual(encoding.startsWith('utf') ? text : error)
  })

  it.each([
    ['semicolons', 'shortcut;text;team\nhi;"Hello, you";Returns\n'],
    ['tabs', 'shortcut\ttext\tteam\nhi\tHello, you\tReturns\n'],
    ['extra columns and mixed case', 'TEAM,Id, Short-Cut ,Text *\nreturns,7,/hi,"Hello, you"\n'],
    ['Windows line endings', 'shortcut,text,team\r\nhi,"Hello, you",Returns\r\n'],
    ['full-width letters', 'ｓｈｏｒｔｃｕｔ,text,team\nｈｉ,"Hello, you",Ｒｅｔｕｒｎｓ\n'],
    ['Chinese headers', '快捷词,内容,团队\nhi,"Hello, you",RETURNS\n'],
  ])('from %s', async (_, text) => {
    const { rows, errors } = await readCanned(text, teams)
    expect(errors).toEqual([])
    expect(rows).toEqual([{ row: 2, shortcut: 'hi', text: 'Hello, you', team: 't1' }])
  })

  it('below a title and between empty rows', async () => {
    const text = 'Our replies; as of May\n\n;;\nShortcut;Text;\n\nhi;"Hello\nyou";\n;;\nbye;Goodbye;\n\n'
    const { rows, errors } = await readCanned(text, teams)
    expect(errors).toEqual([])
    expect(rows.map(({ row, text: value }) => [row, value])).toEqual([
      [6, 'Hello\nyou'],
      [8, 'Goodbye'],
    ])
  })
})

it('invalid rows are reported with their row numbers', async () => {
  const text = 'shortcut,text,team\nhi,Hello,\na b,Text,\nempty,,\nhi,Again,\nx,Text,Nobody\n'
  const { rows, errors } = await readCanned(text, teams)
  expect(rows.map(({ shortcut }) => shortcut)).toEqual(['hi'])
  expect(errors.map(({ row, text: value }) => [row, value])).toEqual([
    [3, 'csv.invalid_shortcut'],
    [4, 'csv.no_text'],
    [5, 'csv.duplicate'],
    [6, 'csv.unknown_team'],
  ])
})

it('a row with more cells than the header is flagged, not truncated', async () => {
  const { rows, errors } = await readCanned('Shortcut,Text\nhi,Hello, how can I help?\nbye,Goodbye,,\n', teams)
  expect(rows.map(({ text }) => text)).toEqual(['Goodbye'])
  expect(errors).toEqual([{ row: 2, text: 'csv.extra_cells', placeholders: { name: ',' } }])
})

it('workbooks and oversized files are refused with the reason', async () => {
  const readFile = (bytes: Uint8Array<ArrayBuffer>) => readTableFile(new Blob([bytes]))
  expect(await readFile(Uint8Array.of(0x50, 0x4b, 3, 4, 20, 0))).toMatchObject({ text: 'csv.workbook' })
  expect(await readFile(Uint8Array.of(0xd0, 0xcf, 0x11, 0xe0))).toMatchObject({ text: 'csv.workbook' })
  expect(await readFile(new Uint8Array(32 * 2 ** 20 + 1))).toMatchObject({ text: 'csv.too_large' })
})

it('a totals row is rejected, but a reply named "total" is kept', async () => {
  const people = await readPeople('Login,Role,Capacity\nclover,,4\nsage,,3\nTotal,,7\n', teams)
  expect(people.rows.map(({ name }) => name)).toEqual(['clover', 'sage'])
  expect(people.errors).toEqual([{ row: 4, text: 'csv.totals_row', placeholders: { name: 'Total' } }])
  const { rows } = await readCanned('shortcut,text\ntotal,The total is in the e-mail\n', teams)
  expect(rows).toHaveLength(1)
})

it('an unclosed quote is reported with its row number', async () => {
  const { errors } = await readCanned('shortcut,text\nhi,Hello\nbye,"Good\n', teams)
  expect(errors).toEqual([{ row: 3, text: 'csv.invalid_quote' }])
})

it.each(['', 'a,b\n1,2\n', 'just a text'])('a file without the required columns is rejected: %j', async text => {
  expect((await readCanned(text, teams)).errors).toEqual([{ row: null, text: 'csv.no_header' }])
})

it('people are read with their role, teams and skills', async () => {
  const text =
    'Name;E-Mail;Rolle;Role;Team;Skills;Capacity\nClover;clover@shop.example;x;Supervisor;returns;"tents, chinese";４\n;sage;;;;;\n'
  const { rows, errors } = await readPeople(text, teams)
  expect(errors).toEqual([])
  expect(rows).toEqual([
    {
      row: 2,
      name: 'clover@shop.example',
      displayName: 'Clover',
      email: 'clover@shop.example',
      role: 'supervisor',
      teams: ['t1'],
      skills: ['tents', 'chinese'],
      capacity: 4,
    },
    { row: 3, name: 'sage', displayName: '', email: '', role: 'agent', teams: [], skills: [], capacity: null },
  ])
})
