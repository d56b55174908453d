import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { Tickets } from './tickets.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const marks = {
  conversation: 1,
  subject: null,
  priority: 'normal',
  waiting: false,
  spam: false,
  unread: false,
  undelivered: null,
} as const
const row = (session: string, at = 1) => ({ session, state: 'open' as const, at })

function start() {
  const site = { requests: [] as string[], isDown: false }
  const get = async (path: string) => {
    const sessions = path.split('=')[1] ?? ''
    site.requests.push(sessions)
    if (site.isDown) throw new Error('unavailable')
    return {
      tickets: sessions.split(',').map(session => ({
        ...marks,
        session,
        number: 42,
        turn: 'owed',
        merge_target: session === 'merged' ? 'target' : null,
      })),
      partial: false,
    }
  }
  return { site, tickets: new Tickets({ get } as Pick<SiteApi, 'get'>, () => 10) }
}

it("needs one request for an idle list and for messages in the agent's own conversations", async () => {
  const { site, tickets } = start()
  for (let second = 0; second < 600; second++) {
    tickets.setVisible('list', [row('a'), { ...row('b', second), marks }])
    await vi.advanceTimersByTimeAsync(1000)
  }
  expect(site.requests).toEqual(['a,b'])
  expect(tickets.get('b')?.number).toBe(42)
})

it('keeps a mark that was set in the open conversation, before or after its ticket loaded', async () => {
  const { tickets } = start()
  const open = (priority: 'high' | 'urgent') =>
    tickets.setVisible('conversation', [{ ...row('a'), marks: { ...marks, priority } }])
  tickets.setVisible('list', [row('a')])
  open('high')
  await vi.advanceTimersByTimeAsync(1000)
  expect(tickets.get('a')).toMatchObject({ number: 42, priority: 'high' })
  open('urgent')
  tickets.setVisible('conversation', [])
  expect(tickets.get('a')).toMatchObject({ number: 42, priority: 'urgent' })
})

it('loads a busy row of a colleague twice a minute', async () => {
  const { site, tickets } = start()
  for (let second = 0; second < 60; second++) {
    tickets.setVisible('list', [row('a'), row('b', second)])
    await vi.advanceTimersByTimeAsync(1000)
  }
  expect(site.requests).toEqual(['a,b', 'b'])
})

it('retries after an outage', async () => {
  const { site, tickets } = start()
  site.isDown = true
  tickets.setVisible('list', [row('a')])
  await vi.advanceTimersByTimeAsync(1000)
  site.isDown = false
  await vi.advanceTimersByTimeAsync(120_000)
  expect([site.requests.length, tickets.get('a')?.number]).toEqual([2, 42])
})

it('loads the turn and links again after an event in the open ticket', async () => {
  const { site, tickets } = start()
  tickets.setVisible('list', [row('a')])
  for (const ticketHead of [1, 1, 2]) {
    tickets.setVisible('conversation', [{ ...row('a'), marks, ticketHead }])
    await vi.advanceTimersByTimeAsync(10_000)
  }
  expect(site.requests).toEqual(['a', 'a'])
})

it('loads a ticket again at once after the agent has changed it', async () => {
  const { site, tickets } = start()
  tickets.setVisible('list', [row('a'), row('b')])
  await vi.advanceTimersByTimeAsync(1000)
  tickets.invalidate('b')
  await vi.advanceTimersByTimeAsync(1000)
  expect(site.requests).toEqual(['a,b', 'b'])
})

it('loads the rows that the agent scrolls to within a second', async () => {
  const { site, tickets } = start()
  for (const session of ['a', 'b', 'c']) {
    tickets.markBrowsing()
    tickets.setVisible('list', [row(session)])
    await vi.advanceTimersByTimeAsync(600)
    expect(tickets.get(session)?.number).toBe(42)
  }
  expect(site.requests).toEqual(['a', 'b', 'c'])
})

it("throttles a busy queue's new rows once the agent has stopped scrolling", async () => {
  const { site, tickets } = start()
  tickets.markBrowsing()
  await vi.advanceTimersByTimeAsync(3000)
  for (let second = 0; second < 60; second++) {
    tickets.setVisible('list', [row(`new${second}`)])
    await vi.advanceTimersByTimeAsync(1000)
  }
  expect(site.requests).toHaveLength(12)
})

it("loads a merged ticket's target once", async () => {
  const { site, tickets } = start()
  tickets.setVisible('list', [row('merged')])
  await vi.advanceTimersByTimeAsync(120_000)
  expect(site.requests).toEqual(['merged', 'target'])
})

it('reloads a queued ticket that waits again without a new message, as after a bounce', async () => {
  const { site, tickets } = start()
  for (const waitingSince of [null, 1, 1]) {
    tickets.setVisible('list', [{ ...row('a'), state: 'waiting', waitingSince }])
    await vi.advanceTimersByTimeAsync(10_000)
  }
  expect(site.requests).toEqual(['a', 'a'])
})
