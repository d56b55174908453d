// Node 20 has no built-in WebSocket. Import this file to make the chat client work in a test.
import { WebSocket } from 'ws'

class BrowserSocket extends WebSocket {
  constructor(address: string, protocol: string) {
    super(address, protocol)
    // Browsers report a failed connection with `close`. Node exits on an `error` that has no listener.
    this.on('error', () => {})
  }
}

Object.assign(globalThis, { WebSocket: BrowserSocket })
