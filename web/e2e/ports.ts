// Reserves ports for nodes, in the same blocks as chaos-tests/src/cluster/places.rs.
// Invariant: tests that run at the same time never get the same port, even while its node is down.
import { createServer, type Server } from 'node:net'

/** Below the kernel's ephemeral ports, so that a client cannot take the port of a node that restarts. */
const [PORTS_START, PORTS_END] = [18_000, 32_000]
/** The process that listens on the first port of a block owns the rest of the block. */
const BLOCK = 50

const available: number[] = []

export async function freePort(): Promise<number> {
  for (;;) {
    const port = available.shift()
    if (port === undefined) {
      await reserveBlock()
      continue
    }
    const server = await listen(port)
    if (server) return new Promise(done => server.close(() => done(port)))
  }
}

async function reserveBlock(): Promise<void> {
  for (let first = PORTS_START; first < PORTS_END; first += BLOCK) {
    // The listener stays open until this process ends.
    if (!(await listen(first))?.unref()) continue
    for (let port = first + 1; port < first + BLOCK; port++) available.push(port)
    return
  }
  throw new Error(`no free port from ${PORTS_START} to ${PORTS_END}`)
}

function listen(port: number): Promise<Server | null> {
  const server = createServer()
  return new Promise(done => server.on('error', () => done(null)).listen(port, '127.0.0.1', () => done(server)))
}
