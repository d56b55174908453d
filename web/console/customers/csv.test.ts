import { expect, it } from 'vitest'
import { readTable } from '../../ui/import/table.ts'
import { writeCsv } from './csv.ts'

const guarded = (text: string) => [text, `'${text}`] as [string, string]

it.each<[string, string]>([
  ['Ann;=1+1;', "Ann;'=1+1;"],
  ['a;+1;-2;@x;＝3', "a;'+1;'-2;'@x;'＝3"],
  ['ok; "=1+1', 'ok;\' "=1+1'],
  ['a\t=1', "a\t'=1"],
  ['two\n-lines', "two\n'-lines"],
  ['=1;=2', "'=1;'=2"],
  [' =1', "' =1"],
  ['\t=1', "'\t'=1"],
  ...['007', '02079460148', '1/2', '2026-01-31', '12345678901234567', '1E5', '.5', '(030) 123', '$5', '10%'].map(
    guarded,
  ),
  ...['Mar 5', '5-März', '3:30 PM', '2026年1月2日', '１２', 'true', "'007", "''=1"].map(guarded),
  ["a;'=1", "a;''=1"],
  ["'tis", "'tis"],
  ['Room 12', 'Room 12'],
  ['123@163.com', '123@163.com'],
  ['a-b; c, 退款', 'a-b; c, 退款'],
])('%j stays text with any separator, and imports unchanged', async (text, cell) => {
  const { parse } = (await import('papaparse')).default
  const file = await (await writeCsv(['name', text], [text], each => [each, -1])).text()
  expect(parse(file, { delimiter: ',', newline: '\r\n', skipEmptyLines: true }).data).toEqual([
    ['name', cell],
    [cell, '-1'],
  ])
  const { rows } = await readTable(file, [{ key: 'name', names: ['name'] }])
  expect(rows.map(({ cells }) => cells.name)).toEqual([text])
})
