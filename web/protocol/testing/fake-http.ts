// A node's routes for connections without a WebSocket, as docs/PROTOCOL.md has them, on the sockets of a fake cluster.
// Requests and answers are lost, doubled and delayed by a seed, so that they also overtake each other.
import type { Transport } from '../transport.ts'
import type { FakeCluster } from './fake-cluster.ts'

const POLL_WITHIN_MS = 25_000

export interface HttpFaults {
  /** Shares of requests, 0 to 1. The node never gets it. */
  lostRequests: number
  /** The node has done it, and the client does not hear so. */
  lostAnswers: number
  /** A copy arrives up to 3 s later, behind newer ones. */
  doubled: number
  /** A stream breaks off in the middle of an event. */
  brokenStreams: number
}

export const NO_HTTP_FAULTS: HttpFaults = { lostRequests: 0, lostAnswers: 0, doubled: 0, brokenStreams: 0 }

interface FakeConnection {
  socket: Transport
  /** What no poll or stream has taken yet. */
  frames: string[]
  isClosed: boolean
  /** The last answer to a poll, which is the same until the next one is asked for. */
  told: { next: number; frames: string[] }
  taken: number
  turn: number
  onFrames: () => void
}

export class FakeHttp {
  faults = NO_HTTP_FAULTS
  /** A proxy waits for the end of an answer before it passes anything on: streams never arrive. */
  holdsStreams = false
  /** Numbered requests that came again and were not carried out again. */
  repetitions = 0
  #cluster: FakeCluster
  #connections = new Map<string, FakeConnection>()
  #opened = 0

  constructor(cluster: FakeCluster) {
    this.#cluster = cluster
  }

  /** What fetch() finds. */
  fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
    const [, way, name, query] = /\/v1\/(sse|poll)(?:\/([^?]+))?(?:\?(.*))?$/.exec(url) ?? []
    if (!way) return this.#cluster.fetch(url, init)
    const { faults } = this
    const chance = (share: number) => this.#cluster.chance(share)
    const handle = () => this.#handle(way, name, new URLSearchParams(query), init)
    const pass = async () => {
      await this.#delay()
      if (!this.#cluster.isReachable || chance(faults.lostRequests)) throw new TypeError('network')
      if (init.method === 'POST' && chance(faults.doubled)) setTimeout(handle, this.#cluster.random() * 3000)
      const answer = await handle()
      await this.#delay()
      if (!this.#cluster.isReachable || chance(faults.lostAnswers)) throw new TypeError('network')
      return answer
    }
    return new Promise((resolve, reject) => {
      const onAbort = () => reject(new DOMException('aborted', 'AbortError'))
      init.signal?.addEventListener('abort', onAbort)
      pass()
        .then(resolve, reject)
        .finally(() => init.signal?.removeEventListener('abort', onAbort))
    })
  }

  #delay() {
    return new Promise<void>(resolve => setTimeout(resolve, 5 + this.#cluster.random() * 150))
  }

  async #handle(way: string, name: string | undefined, query: URLSearchParams, init: RequestInit): Promise<Response> {
    if (!name) {
      if (way === 'sse' && this.holdsStreams) return new Promise(() => {})
      const opened = this.#open()
      return way === 'sse' ? this.#stream(opened, init.signal) : Response.json({ connection: opened })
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
      told: { next: 0, frames: [] },
      taken: 0,
      turn: 0,
      onFrames: () => {},
    }
    this.#connections.set(name, connection)
    return name
  }

  #receive(connection: FakeConnection, n: number, body: string): Response {
    if (n > connection.taken + 1)
      return Response.json(
        { error: { code: 'cid_gap', message: '', expected_n: connection.taken + 1 } },
        { status: 409 },
      )
    if (n === connection.taken + 1) {
      connection.taken = n
      for (const frame of body.split('\n')) connection.socket.send(frame)
    } else this.repetitions++
    return new Response(null, { status: 204 })
  }

  async #poll(connection: FakeConnection, after: number): Promise<Response> {
    const turn = ++connection.turn
    connection.onFrames()
    if (after >= connection.told.next) {
      if (!connection.frames.length && !connection.isClosed) {
        await new Promise<void>(resolve => {
          connection.onFrames = resolve
          setTimeout(resolve, POLL_WITHIN_MS)
        })
      }
      const isOver = connection.isClosed && !connection.frames.length
      if (isOver) return Response.json({ next: after + 1, frames: [], closed: 1001 })
      if (turn !== connection.turn || !connection.frames.length) return Response.json({ next: after, frames: [] })
      connection.told = { next: connection.told.next + 1, frames: connection.frames.splice(0) }
    }
    const { next, frames } = connection.told
    return new Response(`{"next":${next},"frames":[${frames}]}`, { headers: { 'Content-Type': 'application/json' } })
  }

  #stream(name: string, signal: AbortSignal | null | undefined): Response {
    const connection = this.#connections.get(name) as FakeConnection
    const bytes = new TextEncoder()
    const body = new ReadableStream<Uint8Array>({
      start: stream => {
        let isOver = false
        const write = (text: string) => stream.enqueue(bytes.encode(text))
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
            // In two pieces, as the network has it.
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
