import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import type { OnlineView } from '../../api/types.ts'
import { OnlineVisitors } from './online-visitors.ts'

let requests: string[]
let online: OnlineVisitors

const presenceOf = (session: string) => ({ visitors: [{ session } as OnlineView], partial: false })

beforeEach(() => {
  vi.useFakeTimers()
  vi.stubGlobal('document', { hidden: false })
  requests = []
  const get = async (path: string) => {
    requests.push(path.replace(/.*=/, ''))
    return presenceOf('a')
  }
  online = new OnlineVisitors({ get } as Pick<SiteApi, 'get'>)
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('a new row is checked at once, and a removed one causes no request', async () => {
  for (const sessions of [['a'], ['b', 'a'], ['a']]) {
    online.setVisible(sessions)
    await vi.advanceTimersByTimeAsync(1000)
  }
  expect([requests, online.state]).toEqual([['a', 'a,b'], ['a']])
})

test("a pane's presence replaces one request, and is checked again after ten seconds", async () => {
  const presence = presenceOf('b')
  online.setVisible(['b'])
  for (let second = 0; second < 9; second++) {
    online.add('b', presence)
    await vi.advanceTimersByTimeAsync(1000)
  }
  expect([requests, online.state]).toEqual([[], ['b']])
  await vi.advanceTimersByTimeAsync(2000)
  expect([requests, online.state]).toEqual([['b'], []])
})

test('a partial presence replaces no request', async () => {
  online.setVisible(['a'])
  online.add('a', { visitors: [], partial: true })
  await vi.advanceTimersByTimeAsync(1000)
  expect(online.state).toEqual(['a'])
})
