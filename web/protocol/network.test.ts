import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { heartbeatMsMax, onNetworkChange } from './network.ts'

let page: EventTarget & { hidden: boolean }
let connection: EventTarget & { type?: string }

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  page = Object.assign(new EventTarget(), { hidden: false })
  connection = new EventTarget()
  const events = new EventTarget()
  vi.stubGlobal('document', page)
  vi.stubGlobal('navigator', { connection, onLine: true })
  vi.stubGlobal('addEventListener', events.addEventListener.bind(events))
  vi.stubGlobal('removeEventListener', events.removeEventListener.bind(events))
  vi.stubGlobal('dispatchEvent', events.dispatchEvent.bind(events))
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('a clock jump is reported as sleep unless the page is hidden', () => {
  const onSlept = vi.fn()
  const stop = onNetworkChange(onSlept)
  vi.advanceTimersByTime(60_000)
  expect(onSlept).not.toHaveBeenCalled()
  vi.setSystemTime(Date.now() + 600_000)
  vi.advanceTimersByTime(5000)
  expect(onSlept.mock.calls).toEqual([[600_000]])
  page.hidden = true
  vi.setSystemTime(Date.now() + 60_000)
  vi.advanceTimersByTime(5000)
  expect(onSlept).toHaveBeenCalledTimes(1)
  stop()
})

test('a network change is reported immediately', () => {
  const onChange = vi.fn()
  const stop = onNetworkChange(onChange)
  connection.dispatchEvent(new Event('change'))
  dispatchEvent(new Event('offline'))
  expect(onChange.mock.calls).toEqual([[0], [0]])
  stop()
  connection.dispatchEvent(new Event('change'))
  expect(onChange).toHaveBeenCalledTimes(2)
})

test('hidden pages and metered networks ping less often', () => {
  expect(heartbeatMsMax(15_000)).toBe(15_000)
  page.hidden = true
  expect(heartbeatMsMax(15_000)).toBe(30_000)
  page.hidden = false
  connection.type = 'cellular'
  expect(heartbeatMsMax(15_000)).toBe(30_000)
})
