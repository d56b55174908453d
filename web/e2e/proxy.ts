// A reverse proxy like the one in a real deployment. It forwards requests under a subpath to the first node that
// responds. Without nodes, it serves the built pages itself.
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

export interface StaticPage {
  status?: number
  headers?: Record<string, string>
  body: string
}

export class TestProxy {
  /** Ports of the nodes, in the order in which they are tried. */
  nodes: number[] = []
  /** Static pages that the test defines, by path. */
  pages: Record<string, StaticPage> = {}
  /** How WebSocket upgrades are treated. Some real proxies refuse them, and others accept them but drop all frames. */
  upgrades: 'pass' | 'refuse' | 'swallow' = 'pass'
  /** Buffers each response until it is complete, as virus scanners do, so that streams never arrive. */
  isBuffering = false
  /** Serves the pages from `dist/` even if there are nodes, so that they need not be built into the binary. */
  servesDist = false
  /** Sees each HTTP request that is passed to a node. */
  onRequest: (url: string, body: Buffer) => void = () => {}
  #icon: StaticPage = { status: 204, body: '' }
  /** The subpath under which the nodes are served. */
  readonly prefix: string
  #server: Server
  #sockets = new Set<Socket>()
  /** Traffic that is held while the network is cut. It is delivered late, like retransmitted packets. */
  #held: (() => void)[] | null = null

  private constructor(prefix: string) {
    this.prefix = prefix
    this.#server = createServer((incoming, response) => {
      const path = new URL(incoming.url ?? '/', 'http://front').pathname
      const staticPage = path === '/favicon.ico' ? this.#icon : this.pages[path]
      if (staticPage) {
        response.writeHead(staticPage.status ?? 200, {
          'Content-Type': 'text/html; charset=utf-8',
          ...staticPage.headers,
        })
        return response.end(staticPage.body)
      }
      const isForNodes =
        path.startsWith(`${prefix}v1/`) || (this.nodes.length > 0 && !this.servesDist && path.startsWith(prefix))
      if (isForNodes) {
        // Buffer the body, so that it can be resent to the next node if the first is down.
        const chunks: Buffer[] = []
        incoming.on('data', chunk => chunks.push(chunk))
        incoming.on('end', () => this.#runOrHold(() => this.#forward(incoming, Buffer.concat(chunks), response, 0)))
        return
      }
      try {
        const file = path.slice(prefix.length - 1)
        const body = readFileSync(join(DIST, file.endsWith('/') ? `${file}index.html` : file))
        response.writeHead(200, {
          'Content-Type':
            extname(file) === '.wasm' ? 'application/wasm' : `${TYPES[extname(file) || '.html']}; charset=utf-8`,
          'Access-Control-Allow-Origin': '*',
        })
        return response.end(body)
      } catch {
        return response.writeHead(404).end()
      }
    })
    this.#server.on('upgrade', (incoming, socket, head) =>
      this.#runOrHold(() => this.#upgrade(incoming, socket as Socket, head, 0)),
    )
    this.#server.on('connection', socket => {
      this.#sockets.add(socket)
      socket.on('close', () => this.#sockets.delete(socket))
    })
  }

  static async start(prefix = '/'): Promise<TestProxy> {
    const proxy = new TestProxy(prefix)
    await new Promise<void>(done => proxy.#server.listen(0, '127.0.0.1', done))
    return proxy
  }

  get origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  stop(): void {
    this.dropConnections()
    this.#server.close()
  }

  /** Ends every connection. */
  dropConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Cuts the network silently: nothing gets through, and no connection is closed. */
  cut(): void {
    this.#held = []
  }

  restore(): void {
    const held = this.#held ?? []
    this.#held = null
    for (const action of held) action()
  }

  #runOrHold(action: () => void) {
    if (this.#held) this.#held.push(action)
    else action()
  }

  #forward(incoming: IncomingMessage, body: Buffer, response: ServerResponse, at: number): void {
    const port = this.nodes[at]
    if (port === undefined) {
      response.writeHead(502).end()
      return
    }
    const path = `/${incoming.url?.slice(this.prefix.length)}`
    this.onRequest(path, body)
    const upstreamRequest = request(
      { host: '127.0.0.1', port, path, method: incoming.method, headers: incoming.headers },
      upstreamResponse => {
        const writeHead = () => response.writeHead(upstreamResponse.statusCode ?? 502, upstreamResponse.headers)
        if (!this.isBuffering) return void upstreamResponse.pipe(writeHead())
        const chunks: Buffer[] = []
        upstreamResponse.on('data', chunk => chunks.push(chunk))
        upstreamResponse.on('end', () => writeHead().end(Buffer.concat(chunks)))
      },
    )
    response.on('close', () => upstreamRequest.destroy())
    upstreamRequest.on('error', error => {
      if ((error as { code?: string }).code === 'ECONNREFUSED') this.#forward(incoming, body, response, at + 1)
      else response.destroy()
    })
    upstreamRequest.end(body)
  }

  #upgrade(incoming: IncomingMessage, socket: Socket, head: Buffer, at: number): void {
    if (this.upgrades === 'refuse') return void socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n')
    const isSwallowed = this.upgrades === 'swallow'
    const port = this.nodes[at]
    if (port === undefined) return void socket.destroy()
    const node = connect(port, '127.0.0.1', () => {
      const lines = [`GET /${incoming.url?.slice(this.prefix.length)} HTTP/1.1`]
      for (let i = 0; i < incoming.rawHeaders.length; i += 2)
        lines.push(`${incoming.rawHeaders[i]}: ${incoming.rawHeaders[i + 1]}`)
      node.write(`${lines.join('\r\n')}\r\n\r\n`)
      node.write(head)
      if (isSwallowed) return void node.once('data', handshake => socket.write(handshake))
      node.on('data', data => this.#runOrHold(() => socket.write(data)))
      socket.on('data', data => this.#runOrHold(() => node.write(data)))
    })
    let isOver = false
    const end = (error?: Error) => {
      if (isOver) return
      isOver = true
      if ((error as { code?: string })?.code === 'ECONNREFUSED') this.#upgrade(incoming, socket, head, at + 1)
      else for (const each of [node, socket]) each.destroy()
    }
    node.on('error', end).on('close', () => end())
    socket.on('error', end).on('close', () => end())
  }
}
