// Tests the lists and counts while one shard has no leader.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { Selection } from '../bulk/selection.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { siteCount } from './counts.ts'
import { Desk } from './desk.ts'
import { Lists } from './lists.ts'
import type { ViewId } from './views.ts'

let site: FakeSite
let desk: Desk
let lists: Lists
let latency_ms: number

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const sessions = () => lists.state.entries.map(({ session }) => session).sort()
const openCount = () => siteCount(lists.state.viewCounts, ({ open, waiting }) => open + waiting)

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  site.add('s2', { name: 'Tent shop' })
  for (const session of ['s1', 's2']) site.visitor(session, 'My tent leaks')
  latency_ms = 0
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    if (latency_ms) await new Promise(resolve => setTimeout(resolve, latency_ms))
    return site.fetch(url, init)
  })
})

afterEach(() => {
  lists.stop()
  desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

async function open(view: ViewId) {
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store: memoryStore(), onLogout() {} })
  lists = new Lists(desk)
  lists.selectView(view)
  void desk.start()
  await advanceTime(1000)
}

test.each(['all', 'mine'] as const)('the list "%s" is partial until the shard is back', async view => {
  site.unavailableSessions = ['s1', 's2']
  await open(view)
  expect(lists.state).toMatchObject({ isPartial: true, entries: [] })
  site.unavailableSessions = []
  await advanceTime(3000)
  expect(lists.state.isPartial).toBe(false)
  expect(sessions()).toEqual(view === 'all' ? ['s1', 's2'] : [])
})

test('a live list detects an outage through the counts, and keeps its rows', async () => {
  await open('all')
  site.unavailableSessions = ['s1']
  await advanceTime(16_000)
  expect([lists.state.isPartial, sessions()]).toEqual([true, ['s1', 's2']])
})

test('slow responses during an outage do not delay the recovery', async () => {
  site.unavailableSessions = ['s1']
  await open('all')
  latency_ms = 8000
  await advanceTime(12_000)
  latency_ms = 0
  site.unavailableSessions = []
  await advanceTime(11_000)
  expect([lists.state.isPartial, sessions()]).toEqual([false, ['s1', 's2']])
})

test('counts are lower bounds during an outage, and exact after it', async () => {
  site.views = [{ name: 'queue', filters: { state: 'waiting' }, mine: true }]
  await open('all')
  const counts = () => [openCount(), lists.state.viewCounts.saved.queue]
  site.unavailableSessions = ['s1']
  await advanceTime(16_000)
  expect(counts()).toEqual(Array(2).fill({ value: 1, accuracy: 'partial' }))
  site.unavailableSessions = []
  await advanceTime(5000)
  expect(counts()).toEqual(Array(2).fill({ value: 2, accuracy: 'exact' }))
})

test('a count is stale while its requests fail', async () => {
  await open('all')
  site.faults.lostRequests = 1
  await advanceTime(16_000)
  expect(openCount()).toEqual({ value: 2, accuracy: 'stale' })
})

test('a steady stream of changes does not freeze the counts', async () => {
  await open('all')
  site.visitor('s3', 'Hello')
  for (let step = 0; step < 100; step++) {
    site.push({ inbox: { lines: [] } })
    await advanceTime(100)
  }
  expect(openCount()?.value).toBe(3)
})

test('a search lists the hits of the other shards, and keeps those already shown', async () => {
  site.unavailableSessions = ['s1']
  await open('filter:q=tent')
  expect([lists.state.isPartial, sessions()]).toEqual([true, ['s2']])
  site.unavailableSessions = []
  await advanceTime(3000)
  expect([lists.state.isPartial, sessions()]).toEqual([false, ['s1', 's2']])
  site.unavailableSessions = ['s1']
  await advanceTime(5000)
  expect([lists.state.isPartial, sessions()]).toEqual([true, ['s1', 's2']])
})

test('a row that is missing from a partial response is kept and retried', async () => {
  await open('mentions')
  lists.requestRows(['s1'])
  await advanceTime(11_000)
  site.unavailableSessions = ['s1', 's2']
  lists.requestRows(['s1', 's2'])
  await advanceTime(100)
  expect([lists.row('s1')?.session, lists.row('s2')]).toEqual(['s1', undefined])
  site.unavailableSessions = []
  await advanceTime(5000)
  expect(lists.row('s2')?.name).toBe('Tent shop')
})

test('select all reports that a partial list is incomplete', async () => {
  site.unavailableSessions = ['s1']
  await open('all')
  const selection = new Selection(desk, lists)
  await selection.selectAll()
  expect(selection.state.all).toBe('failed')
})
