import { expect, test } from 'vitest'
import type { HitView } from '../../api/types.ts'
import { plainSnippet } from './snippet.ts'

/** Matches are written as ‹this›. */
function strip(by: HitView['by'], marked: string): string {
  const snippet = marked.split(/[‹›]/).map((text, at) => ({ text, found: at % 2 === 1 }))
  return plainSnippet({ by, snippet })
    .map(({ text, found }) => (found ? `‹${text}›` : text))
    .join('')
}

test.each([
  ['agent', 'Within **30 ‹days›**, use `SAVE10`', 'Within 30 ‹days›, use SAVE10'],
  ['note', '请**‹注意›**查收', '请‹注意›查收'],
  ['system', 'See [orders](https://‹shop›.example) \\*', 'See orders (https://‹shop›.example) *'],
  ['agent', 'A **party** for ‹art›', 'A party for ‹art›'],
  ['agent', '…of charge** for a ‹pole›, **but no…', '…of charge for a ‹pole›, but no…'],
  ['agent', '…ders](https://a.example) ‹or› [this](https://b.ex…', '…ders (https://a.example) ‹or› this…'],
  ['agent', '2**3 is ‹eight›', '2**3 is ‹eight›'],
  ['visitor', 'Is **‹this›** bold?', 'Is **‹this›** bold?'],
  ['visitor', 'Kettle of ‹Olga›\n‹Olga› Müller ‹olga›@home.example\n care@shop.example', 'Kettle of ‹Olga›'],
  ['visitor', '‹Kettle›\nOlga ‹Müller› o@home.example\n care@shop.example', '‹Kettle› · Olga ‹Müller› o@home.example'],
  ['visitor', 'Hello\nmy ‹kettle› leaks', 'Hello\nmy ‹kettle› leaks'],
] as const)('the %s snippet %j becomes %j', (by, marked, plain) => {
  expect(strip(by, marked)).toBe(plain)
})
