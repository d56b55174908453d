// Measures what clients cost: the nodes' CPU time, and the traffic through a TCP relay in front of the first node.
import { spawn } from 'node:child_process'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Cluster, until } from '../e2e/cluster.ts'

/** Longer than the console's delay between a change and its requests. */
const QUIET_MS = 450
const QUIET_WITHIN_MS = 300_000
const IDLE_SAMPLES = 5
const IDLE_SAMPLE_MS = 500
const REQUEST_LINE = /^(GET|POST|PUT|PATCH|DELETE) \//
/**
 * For each line of process IDs, prints the nanoseconds on their CPU clocks, which Node cannot read. `/proc` has either
 * steps of 10 ms, or only the threads that are still running.
 */
const CPU_CLOCK = `import sys, time
for line in sys.stdin:
    print(sum(time.clock_gettime_ns(~int(pid) << 3 | 2) for pid in line.split()), flush=True)`

export interface Cost {
  cpuMs: number
  /** The measured time. */
  ms: number
  requests: number
  /** The WebSocket frames that the console has sent. */
  frames: number
  /** In both directions, with headers. */
  bytes: number
}

export const median = (values: number[]) => [...values].sort((a, b) => a - b)[values.length >> 1] ?? Number.NaN

export class Meter {
  /** The relay delays each direction by half of this. */
  roundTripMs = 0
  #cluster: Cluster
  #traffic = { requests: 0, frames: 0, bytes: 0 }
  /** The connections with a request whose response has not begun. */
  #waiting = new Set<Socket>()
  #clock = spawn('python3', ['-c', CPU_CLOCK], { stdio: ['pipe', 'pipe', 'inherit'] })
  #clockLines = createInterface(this.#clock.stdout)[Symbol.asyncIterator]()
  #relay = createServer({ noDelay: true }, client => this.#accept(client))

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns the relay's port. */
  async start(): Promise<number> {
    await new Promise<void>(resolve => this.#relay.listen(0, '127.0.0.1', resolve))
    return (this.#relay.address() as AddressInfo).port
  }

  stop(): void {
    this.#relay.close()
    this.#clock.stdin.end()
  }

  countFrame(): void {
    this.#traffic.frames++
  }

  /**
   * Returns the cost of `action`, and of the traffic that follows it. The final pause is left out, because the idle
   * nodes would only add noise, unless the action `hasBackgroundWork`.
   */
  async measure(action: () => Promise<void>, hasBackgroundWork: boolean): Promise<Cost> {
    const before = await this.#read()
    await action()
    const atLastTraffic = await this.waitForQuiet()
    const after = hasBackgroundWork ? await this.#read() : atLastTraffic
    const used = (part: keyof Cost) => after[part] - before[part]
    return {
      cpuMs: used('cpuMs'),
      ms: used('ms'),
      requests: used('requests'),
      frames: used('frames'),
      bytes: used('bytes'),
    }
  }

  /** Returns the first reading after the last traffic. */
  async waitForQuiet(): Promise<Cost> {
    let reading = await this.#read()
    await until('the traffic ends', QUIET_WITHIN_MS, async () => {
      if (this.#waiting.size > 0 || this.#traffic.bytes > reading.bytes) reading = await this.#read()
      return performance.now() - reading.ms > QUIET_MS
    })
    return reading
  }

  /**
   * Returns the milliseconds of CPU time that the nodes use per second while nobody acts. It is the median of several
   * samples, because one of them may contain a console's periodic reload.
   */
  async idleRate(): Promise<number> {
    const rates: number[] = []
    while (rates.length < IDLE_SAMPLES) {
      const before = await this.#read()
      await sleep(IDLE_SAMPLE_MS)
      const after = await this.#read()
      rates.push(((after.cpuMs - before.cpuMs) * 1000) / (after.ms - before.ms))
    }
    return median(rates)
  }

  /** Waits until background work has ended, which is when the nodes' CPU use no longer falls. */
  async waitForIdle(): Promise<void> {
    for (let previous = Infinity; ; ) {
      const rate = await this.idleRate()
      if (rate > previous * 0.8) return
      previous = rate
    }
  }

  async #read(): Promise<Cost> {
    this.#clock.stdin.write(`${this.#cluster.nodes.map(node => node.process?.pid).join(' ')}\n`)
    const { value: ns, done } = await this.#clockLines.next()
    if (done) throw new Error("failed to read the nodes' CPU time")
    return { ...this.#traffic, cpuMs: Number(ns) / 1e6, ms: performance.now() }
  }

  #accept(client: Socket) {
    const node = connect({ port: this.#cluster.nodes[0]?.port ?? 0, host: '127.0.0.1', noDelay: true })
    client.on('data', data => {
      if (!REQUEST_LINE.test(data.toString('latin1', 0, 8))) return
      this.#traffic.requests++
      this.#waiting.add(client)
    })
    for (const event of ['data', 'close']) node.on(event, () => this.#waiting.delete(client))
    this.#forward(client, node)
    this.#forward(node, client)
  }

  #forward(from: Socket, to: Socket) {
    let queue = Promise.resolve()
    const later = (action: () => void) => {
      const delay = this.roundTripMs ? sleep(this.roundTripMs / 2) : null
      queue = queue.then(() => delay).then(action)
    }
    from.on('data', data => {
      this.#traffic.bytes += data.length
      later(() => to.write(data))
    })
    from.on('error', () => {}).on('close', () => later(() => to.end()))
  }
}
