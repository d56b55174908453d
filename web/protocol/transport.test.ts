import { afterEach, expect, test, vi } from 'vitest'
import { connectWebSocket } from './transport.ts'

afterEach(() => {
  vi.unstubAllGlobals()
})

test.each([
  [true, 'wss://chat.example/v1/ws?client=mobile'],
  [false, 'wss://chat.example/v1/ws'],
])('only touch devices declare a client type (touch: %s)', (matches, url) => {
  const socket = vi.fn()
  vi.stubGlobal('WebSocket', socket)
  vi.stubGlobal('matchMedia', () => ({ matches }))
  connectWebSocket('https://chat.example/', { onOpen() {}, onFrame() {}, onClose() {} })
  expect(socket.mock.calls).toEqual([[url, 'everdesk.v1.json']])
})
