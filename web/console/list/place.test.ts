// Tests that the agent keeps their place in a list of many pages.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { Desk } from '../desk/desk.ts'
import { Lists } from '../desk/lists.ts'
import { formatRoute, parseRoute } from '../route.ts'
import { Screen } from '../screen.ts'
import { FakeSite } from '../testing/fake-site.ts'

const HOUR = 3_600_000

let site: FakeSite
let screen: Screen

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const sessions = () => screen.lists.state.entries.map(({ session }) => session)
const requests = () => site.urls.splice(0).filter(({ pathname }) => pathname === '/v1/inbox')

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  const stored = new Map<string, string>()
  vi.stubGlobal('sessionStorage', { getItem: stored.get.bind(stored), setItem: stored.set.bind(stored) })
  for (let at = 0; at < 500; at++) {
    site.add(`t${at}`, {}, { channel: 'email' })
    site.visitor(`t${at}`, 'Where is my parcel?', HOUR - at)
    site.assign(`t${at}`, 'a1', HOUR - at)
  }
})

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** Does what `useHashRoute` does, and what `Rows` does while it is scrolled to the top. */
function openPage(hash: string) {
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const options = { nodes: ['http://node/'], connect: site.connect, store: memoryStore(), onLogout() {} }
  const desk = new Desk(account, options)
  const lists = new Lists(desk)
  screen = new Screen(desk, lists)
  void desk.start()
  const { place } = screen
  place.restore(hash)
  screen.navigate(parseRoute(hash))
  if (screen.state.activeSession) void desk.conversation(screen.state.activeSession).refresh()
  lists.subscribe(() => lists.setVisibleRange(0, 20, place.keptCount))
}

/** Scrolls down and opens the 301st row. Returns the row below it. */
async function openFarDown() {
  await advanceTime(1000)
  screen.lists.setVisibleRange(290, 310)
  await advanceTime(1000)
  const [open = null, next] = sessions().slice(300)
  screen.select(open)
  expect(next).toBeDefined()
  return next
}

function reload(hash = formatRoute(screen.route)) {
  screen.place.save(formatRoute(screen.route))
  screen.stop()
  openPage(hash)
}

test.each(['#mine', '#all'])('after a reload of %s, the next conversation is the one below', async hash => {
  openPage(hash)
  const next = await openFarDown()
  reload()
  // The periodic reload of the list must not drop the rows either.
  await advanceTime(70_000)
  screen.moveSelection(1)
  expect(screen.state.activeSession).toBe(next)
})

test('a reload keeps the chosen order', async () => {
  openPage('#all')
  screen.lists.setOrder('last')
  const next = await openFarDown()
  reload()
  await advanceTime(1000)
  screen.moveSelection(1)
  expect([screen.lists.state.order, screen.state.activeSession]).toEqual(['last', next])
})

test('a key or a second reload before the rows have loaded keeps the place', async () => {
  openPage('#all')
  const next = await openFarDown()
  reload()
  reload()
  screen.lists.subscribe(() => sessions().length === 30 && screen.moveSelection(1))
  await advanceTime(1000)
  screen.moveSelection(1)
  expect(screen.state.activeSession).toBe(next)
})

test('the search for a conversation that has left the list ends at its old place', async () => {
  openPage('#all')
  await openFarDown()
  site.sessions.delete('t300')
  reload()
  await advanceTime(1000)
  expect(sessions().length).toBeLessThan(400)
  expect(screen.place.isLoading).toBe(false)
})

test.each(['#mine', '#all'])('a link to a conversation in %s loads no extra page', async hash => {
  openPage(hash)
  await advanceTime(1000)
  const firstLoad = requests()
  await openFarDown()
  requests()
  reload(`${hash}/t400`)
  await advanceTime(1000)
  expect(requests()).toHaveLength(firstLoad.length)
  expect(sessions().length).toBeLessThan(40)
})
