import { expect, it } from 'vitest'
import { filterView } from './desk/views.ts'
import { formatRoute, parseRoute, type Route } from './route.ts'

it.each<Route>([
  { destination: 'all', session: 'ab12', seq: 7 },
  { destination: 'saved:退款 100%/week', session: 'ab12', seq: null },
  { destination: filterView({ q: 'a&b=c #1', state: 'open,waiting' }), session: null, seq: null },
  { destination: 'customers', session: 'ab12', seq: null },
  { destination: 'team', session: null, seq: null },
  { destination: 'team:t1', session: null, seq: null },
])('a route round-trips through a URL: $destination', route => {
  expect(parseRoute(new URL(formatRoute(route), 'https://chat.example').hash)).toEqual(route)
})

it.each([
  ['', '#mine'],
  ['#%E0%A4%A/ab12', '#mine/ab12'],
  ['#all/..%2Fagents/3', '#all'],
  ['#all/ab12/-1', '#all/ab12'],
  ['#customers/ab12/3', '#customers/ab12'],
  ['#team%3At1', '#team:t1'],
])('invalid parts of %j are ignored', (hash, expected) => {
  expect(formatRoute(parseRoute(hash))).toBe(expected)
})
