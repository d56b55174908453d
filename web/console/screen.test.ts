// Tests the agent's actions against an in-memory site.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../protocol/store.ts'
import { Desk } from './desk/desk.ts'
import { Lists } from './desk/lists.ts'
import { Screen } from './screen.ts'
import { FakeSite } from './testing/fake-site.ts'

let site: FakeSite
let screen: Screen

beforeEach(async () => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, {
    nodes: ['http://node/'],
    connect: site.connect,
    store: memoryStore(),
    onLogout: () => {},
  })
  void desk.start()
  await vi.advanceTimersByTimeAsync(500)
  screen = new Screen(desk, new Lists(desk))
})

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

async function show(session: string) {
  screen.select(session)
  void screen.desk.conversation(session).refresh()
  await vi.advanceTimersByTimeAsync(100)
}

test('an agent starts a conversation with an offline customer', async () => {
  site.add('s1', { name: 'Lin' })
  await show('s1')
  const focus = vi.fn()
  screen.composer = {
    focus,
    quote: () => {},
    edit: () => {},
    acceptFiles: () => true,
    canAssist: () => false,
    assist: () => {},
  }
  expect((['start', 'reopen', 'write'] as const).map(action => screen.can(action))).toEqual([true, false, false])
  void screen.startConversation()
  await vi.advanceTimersByTimeAsync(200)
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(200)
  expect(focus).toHaveBeenCalledOnce()
  expect(screen.state.claimedSession).toBe('s1')
  expect([screen.can('write'), screen.can('start')]).toEqual([true, false])
  expect(site.sessions.get('s1')?.events[0]).toMatchObject({ kind: 'reopened', conversation: 0 })
})

test('starting a conversation at capacity is refused with a reason', async () => {
  site.add('s1', { name: 'Lin' })
  await show('s1')
  void screen.startConversation()
  await vi.advanceTimersByTimeAsync(10_000)
  expect(screen.state.actionError).toBe('at_capacity')
})

test('resolving an answered conversation opens the one that has waited longest', async () => {
  for (const [session, ago_ms] of Object.entries({ oldest: 3000, newer: 2000, answered: 4000 })) {
    site.visitor(session, 'Hello', ago_ms)
    site.assign(session)
  }
  site.agent('answered', 'Done')
  await show('answered')
  screen.resolve()
  expect(screen.state.activeSession).toBe('oldest')
})
