import { expect, test, vi } from 'vitest'
import { Session } from './session.ts'

test('a second load waits for the page that is already loading', async () => {
  const request = vi.fn().mockReturnValue(true)
  const session = new Session('s', { request, onChange() {}, onLive() {}, onGap() {} })
  void session.load()
  setTimeout(() => request.mock.calls[0]?.[2]({ history: { session: 's', events: [], head: 0 } }))
  await session.load()
  expect(session.hasHistory).toBe(true)
  expect(request).toHaveBeenCalledOnce()
  session.stop()
})
