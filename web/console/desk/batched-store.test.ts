import { afterEach, expect, it, vi } from 'vitest'
import { DRAFT_ROW } from '../../api/stored-drafts.ts'
import { memoryStore, type Store } from '../../protocol/store.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { Desk } from './desk.ts'

const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
let desk: Desk

afterEach(() => {
  desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** Presses Enter on a stored draft. From then on, a transaction ends only with `commitNext`. */
async function sendDraft() {
  vi.useFakeTimers()
  const site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  site.visitor('s1', 'Hello')
  site.assign('s1', 'a1')
  const disk = memoryStore()
  const pending: (() => void)[] = []
  const store: Store = { ...disk }
  desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store, onLogout() {} })
  void desk.start()
  await vi.advanceTimersByTimeAsync(1000)
  desk.drafts.setText('s1', 'reply', 'On its way')
  await vi.advanceTimersByTimeAsync(10)
  store.write = entries => new Promise(resolve => pending.push(() => resolve(disk.write(entries))))
  desk.conversation('s1').sendMessage('On its way')
  desk.drafts.setText('s1', 'reply', '')
  const stateAfter = async (ms: number) => {
    await vi.advanceTimersByTimeAsync(ms)
    return {
      isDraft: (await disk.list([DRAFT_ROW])).length > 0,
      isQueued: (await disk.list(['unsent'])).length > 0,
      isDelivered: site.sessions.get('s1')?.events.some(({ text }) => text === 'On its way'),
    }
  }
  const whenDelivered = () => vi.waitFor(async () => expect((await stateAfter(0)).isDelivered).toBe(true))
  return { stateAfter, whenDelivered, commitNext: () => pending.shift()?.() }
}

it('a reload at any moment finds a reply as a draft or as sent, never as both', async () => {
  const { stateAfter, whenDelivered, commitNext } = await sendDraft()
  expect(await stateAfter(500)).toEqual({ isDraft: true, isQueued: false, isDelivered: false })
  commitNext()
  expect(await stateAfter(0)).toMatchObject({ isDraft: false, isQueued: true })
  await whenDelivered()
})

it('a store that hangs does not stop a reply', async () => {
  const { stateAfter, whenDelivered } = await sendDraft()
  await stateAfter(1000)
  await whenDelivered()
})

it.each([
  [200, ''],
  [409, 'Can I help?'],
])('a reload repeats an unanswered invitation with the same key: %i', async (status, draft) => {
  vi.useFakeTimers()
  const site = new FakeSite()
  site.visitor('s1', 'Hello')
  const keys: (string | null)[] = []
  vi.stubGlobal('fetch', (url: string, init: RequestInit) => {
    if (!String(url).endsWith('/invite')) return site.fetch(url, init)
    keys.push(new Headers(init.headers).get('Idempotency-Key'))
    return keys.length === 1 ? new Promise(() => {}) : Promise.resolve(Response.json({}, { status }))
  })
  const store = memoryStore()
  for (const isFirstPage of [true, false, false]) {
    if (!isFirstPage) desk.stop()
    desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store, onLogout() {} })
    void desk.start()
    await vi.advanceTimersByTimeAsync(500)
    if (isFirstPage) void desk.invite('s1', 'Can I help?')
    await vi.advanceTimersByTimeAsync(10)
  }
  expect(keys).toEqual([expect.any(String), keys[0]])
  expect(desk.drafts.get('s1').reply).toBe(draft)
})
