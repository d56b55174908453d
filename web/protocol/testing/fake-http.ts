// A fake of the HTTP transport routes in docs/PROTOCOL.md, built on the sockets of a fake cluster. Based on a seed, it
// drops, duplicates and delays requests and responses, which also reorders them.
import type { Transport } from '../transport.ts'
import type { FakeCluster } from './fake-cluster.ts'

const POLL_TIMEOUT_MS = 25_000

export interface HttpFaults {
  /** The request never reaches the node. Each field is a probability per request, from 0 to 1. */
  lostRequests: number
  /** The node handles the request, but the response is lost. */
  lostResponses: number
  /** A duplicate arrives up to 3 s later, after newer requests. */
  doubled: number
  /** A stream breaks off in the middle of an event. */
  brokenStreams: number
}

export const NO_HTTP_FAULTS: HttpFaults = { lostRequests: 0, lostResponses: 0, doubled: 0, brokenStreams: 0 }

interface FakeConnection {
  socket: Transport
  /** Frames that no poll or stream has delivered yet. */
  frames: string[]
  isClosed: boolean
  /** The last poll response. It is repeated until the client requests the next one. */
  lastBatch: { next: number; frames: string[] }
  lastRequest: number
  pollCount: number
  onFrames: () => void
}

export class FakeHttp {
  faults = NO_HTTP_FAULTS
  /** Simulates a proxy that buffers whole responses, so that streams never arrive. */
  buffersStreams = false
  /** The number of duplicate requests that were ignored. */
  duplicates = 0
  #cluster: FakeCluster
  #connections = new Map<string, FakeConnection>()
  #opened = 0

  constructor(cluster: FakeCluster) {
    this.#cluster = cluster
  }

  /** A replacement for the global `fetch`. */
  fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
    const [, transport, name, query] = /\/v1\/(sse|poll)(?:\/([^?]+))?(?:\?(.*))?$/.exec(url) ?? []
    if (!transport) return this.#cluster.fetch(url, init)
    const { faults } = this
    const chance = (probability: number) => this.#cluster.chance(probability)
    const handle = () => this.#handle(transport, name, new URLSearchParams(query), init)
    const deliver = async () => {
      await this.#delay()
      if (!this.#cluster.isReachable || chance(faults.lostRequests)) throw new TypeError('network')
      if (init.method === 'POST' && chance(faults.doubled)) setTimeout(handle, this.#cluster.random() * 3000)
      const response = await handle()
      await this.#delay()
      if (!this.#cluster.isReachable || chance(faults.lostResponses)) throw new TypeError('network')
      return response
    }
    return new Promise((resolve, reject) => {
      const onAbort = () => reject(new DOMException('aborted', 'AbortError'))
      init.signal?.addEventListener('abort', onAbort)
      deliver()
        .then(resolve, reject)
        .finally(() => init.signal?.removeEventListener('abort', onAbort))
    })
  }

  #delay() {
    return new Promise<void>(resolve => setTimeout(resolve, 5 + this.#cluster.random() * 150))
  }

  async #handle(
    transport: string,
    name: string | undefined,
    query: URLSearchParams,
    init: RequestInit,
  ): Promise<Response> {
    if (!name) {
      if (transport === 'sse' && this.buffersStreams) return new Promise(() => {})
      const opened = this.#open()
      return transport === 'sse' ? this.#stream(opened, init.signal) : Response.json({ connection: opened })
    }
    const connection = this.#connections.get(name)
    if (!connection) return Response.json({ error: { code: 'not_found', message: '' } }, { status: 404 })
    return init.method === 'POST'
      ? this.#receive(connection, Number(query.get('n')), String(init.body))
      : this.#poll(connection, Number(query.get('after')))
  }

  #open(): string {
    const name = `n1-${++this.#opened}`
    const connection: FakeConnection = {
      socket: this.#cluster.connect('', {
        onOpen: () => {},
        onFrame: frame => {
          connection.frames.push(frame)
          connection.onFrames()
        },
        onClose: () => {
          connection.isClosed = true
          connection.onFrames()
        },
      }),
      frames: [],
      isClosed: false,
      lastBatch: { next: 0, frames: [] },
      lastRequest: 0,
      pollCount: 0,
      onFrames: () => {},
    }
    this.#connections.set(name, connection)
    return name
  }

  #receive(connection: FakeConnection, n: number, body: string): Response {
    if (n > connection.lastRequest + 1)
      return Response.json(
        { error: { code: 'cid_gap', message: '', expected_n: connection.lastRequest + 1 } },
        { status: 409 },
      )
    if (n === connection.lastRequest + 1) {
      connection.lastRequest = n
      for (const frame of body.split('\n')) connection.socket.send(frame)
    } else this.duplicates++
    return new Response(null, { status: 204 })
  }

  async #poll(connection: FakeConnection, after: number): Promise<Response> {
    const pollNumber = ++connection.pollCount
    connection.onFrames()
    if (after >= connection.lastBatch.next) {
      if (!connection.frames.length && !connection.isClosed) {
        await new Promise<void>(resolve => {
          connection.onFrames = resolve
          setTimeout(resolve, POLL_TIMEOUT_MS)
        })
      }
      const isOver = connection.isClosed && !connection.frames.length
      if (isOver) return Response.json({ next: after + 1, frames: [], closed: 1001 })
      if (pollNumber !== connection.pollCount || !connection.frames.length)
        return Response.json({ next: after, frames: [] })
      connection.lastBatch = { next: connection.lastBatch.next + 1, frames: connection.frames.splice(0) }
    }
    const { next, frames } = connection.lastBatch
    return new Response(`{"next":${next},"frames":[${frames}]}`, { headers: { 'Content-Type': 'application/json' } })
  }

  #stream(name: string, signal: AbortSignal | null | undefined): Response {
    const connection = this.#connections.get(name) as FakeConnection
    const encoder = new TextEncoder()
    const body = new ReadableStream<Uint8Array>({
      start: stream => {
        let isOver = false
        const write = (text: string) => stream.enqueue(encoder.encode(text))
        const end = () => {
          if (isOver) return
          isOver = true
          connection.socket.close()
          this.#connections.delete(name)
        }
        signal?.addEventListener('abort', () => {
          if (!isOver) stream.error(signal.reason)
          end()
        })
        write(`:${' '.repeat(2048)}\n\nevent: connection\ndata: {"connection":"${name}"}\n\n`)
        connection.onFrames = () => {
          for (const frame of isOver ? [] : connection.frames.splice(0)) {
            const event = `data: ${frame}\n\n`
            if (this.#cluster.chance(this.faults.brokenStreams)) {
              write(event.slice(0, event.length / 2))
              stream.close()
              return end()
            }
            // Split the event into two chunks, as a real network may.
            write(event.slice(0, 9))
            write(event.slice(9))
          }
          if (!connection.isClosed || isOver) return
          write('event: closed\ndata: {"code":1001}\n\n')
          stream.close()
          end()
        }
      },
    })
    return new Response(body, { headers: { 'Content-Type': 'text/event-stream' } })
  }
}
