// What stands before the nodes in a real installation: a proxy on one address, which hands what is below a sub-path to the
// first node that answers. Without nodes it has the built pages itself.
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { extname, join, resolve } from 'node:path'

const DIST = resolve(import.meta.dirname, '../dist')
const TYPES: Record<string, string> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
}

export interface Answer {
  status?: number
  headers?: Record<string, string>
  body: string
}

export class Front {
  /** Ports of the nodes, in the order in which they are tried. */
  nodes: number[] = []
  /** Pages of the test's own, by path. */
  pages: Record<string, Answer> = {}
  /** What it does with WebSockets: some proxies refuse them, others open them and pass no frame on. */
  upgrades: 'pass' | 'refuse' | 'swallow' = 'pass'
  /** Passes an answer on when it has all of it, as scanners for viruses do: no stream ever arrives. */
  isBuffering = false
  /** Serves the pages from `dist/` even if there are nodes, so that they need not be built into the binary. */
  servesDist = false
  /** Sees each HTTP request that is passed to a node. */
  onRequest: (url: string, body: Buffer) => void = () => {}
  #icon: Answer = { status: 204, body: '' }
  /** Below which the widget lies. */
  readonly prefix: string
  #server: Server
  #sockets = new Set<Socket>()
  /** What did not get through while the network was away: it arrives late, as packets do. */
  #held: (() => void)[] | null = null

  private constructor(prefix: string) {
    this.prefix = prefix
    this.#server = createServer((asked, answer) => {
      const path = new URL(asked.url ?? '/', 'http://front').pathname
      const own = path === '/favicon.ico' ? this.#icon : this.pages[path]
      if (own) {
        answer.writeHead(own.status ?? 200, { 'Content-Type': 'text/html; charset=utf-8', ...own.headers })
        return answer.end(own.body)
      }
      const isForNodes =
        path.startsWith(`${prefix}v1/`) || (this.nodes.length > 0 && !this.servesDist && path.startsWith(prefix))
      if (isForNodes) {
        // Kept, so that the next node gets all of it when the first is gone.
        const pieces: Buffer[] = []
        asked.on('data', piece => pieces.push(piece))
        asked.on('end', () => this.#through(() => this.#pass(asked, Buffer.concat(pieces), answer, 0)))
        return
      }
      try {
        const file = path.slice(prefix.length - 1)
        const body = readFileSync(join(DIST, file.endsWith('/') ? `${file}index.html` : file))
        answer.writeHead(200, {
          'Content-Type':
            extname(file) === '.wasm' ? 'application/wasm' : `${TYPES[extname(file) || '.html']}; charset=utf-8`,
          'Access-Control-Allow-Origin': '*',
        })
        return answer.end(body)
      } catch {
        return answer.writeHead(404).end()
      }
    })
    this.#server.on('upgrade', (asked, socket, head) =>
      this.#through(() => this.#upgrade(asked, socket as Socket, head, 0)),
    )
    this.#server.on('connection', socket => {
      this.#sockets.add(socket)
      socket.on('close', () => this.#sockets.delete(socket))
    })
  }

  static async start(prefix = '/'): Promise<Front> {
    const front = new Front(prefix)
    await new Promise<void>(done => front.#server.listen(0, '127.0.0.1', done))
    return front
  }

  get origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  stop(): void {
    this.hangUp()
    this.#server.close()
  }

  /** Ends every connection. */
  hangUp(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  /** The network goes away without a word: nothing gets through, and nobody is told. */
  cut(): void {
    this.#held = []
  }

  restore(): void {
    const held = this.#held ?? []
    this.#held = null
    for (const action of held) action()
  }

  #through(action: () => void) {
    if (this.#held) this.#held.push(action)
    else action()
  }

  #pass(asked: IncomingMessage, body: Buffer, answer: ServerResponse, at: number): void {
    const port = this.nodes[at]
    if (port === undefined) {
      answer.writeHead(502).end()
      return
    }
    const path = `/${asked.url?.slice(this.prefix.length)}`
    this.onRequest(path, body)
    const passed = request({ host: '127.0.0.1', port, path, method: asked.method, headers: asked.headers }, got => {
      const begin = () => answer.writeHead(got.statusCode ?? 502, got.headers)
      if (!this.isBuffering) return void got.pipe(begin())
      const pieces: Buffer[] = []
      got.on('data', piece => pieces.push(piece))
      got.on('end', () => begin().end(Buffer.concat(pieces)))
    })
    answer.on('close', () => passed.destroy())
    passed.on('error', error => {
      if ((error as { code?: string }).code === 'ECONNREFUSED') this.#pass(asked, body, answer, at + 1)
      else answer.destroy()
    })
    passed.end(body)
  }

  #upgrade(asked: IncomingMessage, socket: Socket, head: Buffer, at: number): void {
    if (this.upgrades === 'refuse') return void socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n')
    const isSwallowed = this.upgrades === 'swallow'
    const port = this.nodes[at]
    if (port === undefined) return void socket.destroy()
    const node = connect(port, '127.0.0.1', () => {
      const lines = [`GET /${asked.url?.slice(this.prefix.length)} HTTP/1.1`]
      for (let i = 0; i < asked.rawHeaders.length; i += 2)
        lines.push(`${asked.rawHeaders[i]}: ${asked.rawHeaders[i + 1]}`)
      node.write(`${lines.join('\r\n')}\r\n\r\n`)
      node.write(head)
      if (isSwallowed) return void node.once('data', handshake => socket.write(handshake))
      node.on('data', data => this.#through(() => socket.write(data)))
      socket.on('data', data => this.#through(() => node.write(data)))
    })
    let isOver = false
    const end = (error?: Error) => {
      if (isOver) return
      isOver = true
      if ((error as { code?: string })?.code === 'ECONNREFUSED') this.#upgrade(asked, socket, head, at + 1)
      else for (const each of [node, socket]) each.destroy()
    }
    node.on('error', end).on('close', () => end())
    socket.on('error', end).on('close', () => end())
  }
}
