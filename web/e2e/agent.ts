// A scripted agent. It keeps a socket open, so that the desk assigns it conversations, and replies through the REST
// API.
import './socket.ts'
import { Connection } from '../protocol/connection.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { connectWebSocket } from '../protocol/transport.ts'

export class TestAgent {
  /** All events that this agent has received, in order. */
  received: SessionEvent[] = []
  #nodes: readonly string[]
  #token: string
  #connection: Connection
  #count = 0

  constructor(nodes: readonly string[], token: string) {
    this.#nodes = nodes
    this.#token = token
    this.#connection = new Connection(nodes, connectWebSocket, {
      hello: () => ({ token, device: 'd-e2e', resume: this.#heads() }),
      heads: () => this.#heads(),
      onWelcome: () => {},
      onPush: ({ event }) => {
        if (event && !this.received.some(({ session, seq }) => session === event.session && seq === event.seq))
          this.received.push(event)
      },
      onUnauthorized: () => {},
      onStatus: () => {},
    })
    this.#connection.open()
  }

  #heads() {
    const heads = new Map(this.received.map(({ session, seq }) => [session, seq]))
    return Array.from(heads, ([session, seq]) => ({ session, seq }))
  }

  get texts(): string[] {
    return this.received.flatMap(({ kind, text }) => (kind === 'message' && text ? [text] : []))
  }

  get session(): string {
    return this.received.at(-1)?.session ?? ''
  }

  /** Posts to a conversation's route, and retries until a node succeeds. The idempotency key makes retries safe. */
  async post(path: string, body: unknown, session = this.session): Promise<void> {
    const key = `${path}-${++this.#count}`
    for (let attempt = 0; attempt < 60; attempt++) {
      const response = await fetch(`${this.#nodes[attempt % this.#nodes.length]}v1/conversations/${session}/${path}`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${this.#token}`, 'Idempotency-Key': key },
        body: JSON.stringify(body),
      }).catch(() => null)
      if (response?.ok) return
      if (response && response.status < 500 && response.status !== 409)
        throw new Error(`${path}: ${await response.text()}`)
      await new Promise(resolve => setTimeout(resolve, 250))
    }
    throw new Error(`${path}: all attempts failed`)
  }

  say(text: string): Promise<void> {
    return this.post('events', { text })
  }

  /** Fetches the session's events, including those after the conversation ended. */
  async events(): Promise<SessionEvent[]> {
    const path = `v1/conversations/${this.session}/events?limit=100`
    for (const node of this.#nodes) {
      const response = await fetch(node + path, { headers: { Authorization: `Bearer ${this.#token}` } }).catch(
        () => null,
      )
      if (response?.ok) return ((await response.json()) as { events: SessionEvent[] }).events
    }
    return []
  }

  stop(): void {
    this.#connection.close()
  }
}
