// The interface for exchanging frames with a node. fallback.ts chooses between WebSocket and the two HTTP transports.

export interface Transport {
  send(frame: string): void
  /** No event is reported after this call. */
  close(): void
}

export interface TransportEvents {
  /** Frames can be sent. Called again if a fallback transport opens because the first one is silent. */
  onOpen(): void
  onFrame(frame: string): void
  /** Called once when the connection ends for any reason, even if it never opened. */
  onClose(): void
}

/**
 * Starts connecting to the node at `base`, such as `https://chat.example/desk/`. It never throws, and reports no event
 * before it returns.
 */
export type Connect = (base: string, events: TransportEvents) => Transport

export const connectWebSocket: Connect = (base, events) => {
  // Phones suspend pages in the background, so they ask for heartbeats and a longer deadline.
  const query = globalThis.matchMedia?.('(pointer: coarse)').matches ? '?client=mobile' : ''
  const socket = new WebSocket(`${base.replace(/^http/, 'ws')}v1/ws${query}`, 'everdesk.v1.json')
  socket.onopen = () => events.onOpen()
  socket.onmessage = ({ data }) => events.onFrame(data)
  socket.onclose = () => events.onClose()
  return {
    send: frame => socket.send(frame),
    close() {
      // On a dead network, `close()` can take a minute, and its event must not affect the next connection.
      socket.onopen = socket.onmessage = socket.onclose = null
      socket.close(1000)
    },
  }
}
