// Runs real nodes on free ports, with their data in a temporary directory. It stops only the processes that it started.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from './ports.ts'

const BINARY = process.env.EVERDESK_BIN ?? ''
const READY_WITHIN_MS = 60_000
const LOG_LINES_MAX = 30
/** The default number of shards, for tests that involve several shards. */
export const SHARDED = ['--shards', '6']
export const PASSWORD = 'correct horse battery staple'

/** Polls `check` until it returns a truthy value. On timeout, throws an error that names `what`. */
export async function until<T>(what: string, within_ms: number, check: () => Promise<T> | T): Promise<NonNullable<T>> {
  const deadline = Date.now() + within_ms
  for (;;) {
    const found = await check()
    if (found) return found
    if (Date.now() > deadline) throw new Error(`${what}: timed out after ${within_ms} ms`)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}

/** Waits for the next day if less than a minute of this one is left. The browser uses the same time zone. */
export async function avoidMidnight(): Promise<void> {
  await until('midnight has passed', 70_000, () => new Date().setHours(24, 0, 0, 0) - Date.now() > 60_000)
}

export interface Node {
  port: number
  peer: number
  admin: number
  data: string
  process: ChildProcess | null
  /** Resolves when the last killed process has exited and released its data directory. */
  exited: Promise<void>
}

/** Resolves when the process has exited, or immediately if it already has. */
const waitForExit = (running: ChildProcess) =>
  new Promise<void>(done => {
    if (running.exitCode !== null || running.signalCode !== null) done()
    else running.once('exit', () => done())
  })

/** The log files of the clusters that have not been stopped. */
const logs = new Set<string>()

export function printNodeLogs(): void {
  for (const log of logs) {
    const lines = readFileSync(log, 'utf8').trimEnd().split('\n')
    console.error(`The end of ${log}:\n${lines.slice(-LOG_LINES_MAX).join('\n')}`)
  }
}

export class Cluster {
  readonly nodes: Node[] = []
  #root = mkdtempSync(join(tmpdir(), 'everdesk-e2e-'))
  #flags: readonly string[] = []
  #binary = BINARY

  /** `flags` are passed to every node. There is one shard per node, unless they include `SHARDED`. */
  static async start(count = 3, flags: readonly string[] = [], binary = BINARY): Promise<Cluster> {
    if (!binary) throw new Error('EVERDESK_BIN is not set: run this with `make test-web`')
    const cluster = new Cluster()
    cluster.#binary = binary
    cluster.#flags = flags.includes('--shards') ? flags : [...flags, '--shards', String(count)]
    try {
      for (let i = 0; i < count; i++) await cluster.#add(i)
    } catch (error) {
      printNodeLogs()
      await cluster.stop()
      throw error
    }
    return cluster
  }

  async #add(index: number) {
    const [port, peer, admin] = [await freePort(), await freePort(), await freePort()]
    const node: Node = {
      port,
      peer,
      admin,
      data: join(this.#root, String(index)),
      process: null,
      exited: Promise.resolve(),
    }
    const [founder] = this.nodes
    const joinFlags = founder ? ['--join', `127.0.0.1:${founder.peer}`, '--token', this.#joinToken(founder)] : []
    this.nodes.push(node)
    await this.run(node, joinFlags)
  }

  #joinToken({ data, admin }: Node): string {
    const output = execFileSync(this.#binary, [
      'token',
      'create',
      '--data-dir',
      data,
      '--admin',
      `http://127.0.0.1:${admin}`,
    ])
    return output.toString().trim().split('\n').at(-1) ?? ''
  }

  /** Starts a node, or restarts one that was killed. */
  async run(node: Node, more: string[] = []): Promise<void> {
    await node.exited
    const at = (port: number) => `127.0.0.1:${port}`
    const listen = ['--listen', at(node.port), '--peer-listen', at(node.peer), '--admin-listen', at(node.admin)]
    const log = openSync(`${node.data}.log`, 'a')
    const running = spawn(this.#binary, ['start', '--data-dir', node.data, ...listen, ...this.#flags, ...more], {
      stdio: ['ignore', log, log],
    })
    closeSync(log)
    logs.add(`${node.data}.log`)
    node.process = running
    await until(`node on port ${node.port} is ready`, READY_WITHIN_MS, async () => {
      if (running.exitCode !== null) throw new Error(`the node exited with code ${running.exitCode}`)
      return fetch(`http://${at(node.port)}/health/ready`).then(
        response => response.ok,
        () => false,
      )
    })
  }

  kill(node: Node): void {
    if (node.process) node.exited = waitForExit(node.process)
    node.process?.kill('SIGKILL')
    node.process = null
  }

  /** Kills the node that leads a session's shard. The first node must be running. */
  killLeaderOf(session: string): void {
    const { leader } = JSON.parse(this.admin('sessions', 'show', session, '--json'))
    const node = this.nodes[Number(leader.slice(1)) - 1]
    if (!node) throw new Error(`there is no node ${leader}`)
    this.kill(node)
  }

  /** Suspends a node, to simulate a hung host. `resume` continues it. */
  freeze(node: Node): void {
    node.process?.kill('SIGSTOP')
  }

  resume(node: Node): void {
    node.process?.kill('SIGCONT')
  }

  async stop(): Promise<void> {
    const running = this.nodes.flatMap(({ process }) => process ?? [])
    for (const each of running) each.kill('SIGKILL')
    await Promise.all(running.map(waitForExit))
    for (const { data } of this.nodes) logs.delete(`${data}.log`)
    rmSync(this.#root, { recursive: true, force: true })
  }

  /** Runs `everdesk admin` with these arguments against the first node, and returns its output. */
  admin(...args: string[]): string {
    const [node] = this.nodes
    if (!node) throw new Error('no node')
    const targetFlags = ['--data-dir', node.data, '--admin', `http://127.0.0.1:${node.admin}`]
    return execFileSync(this.#binary, ['admin', ...args, ...targetFlags]).toString()
  }

  /** Creates an agent, signs them in and returns their token. */
  async agent(name: string, role = 'agent', site = 'demo'): Promise<string> {
    const [node] = this.nodes
    if (!node) throw new Error('no node')
    const targetFlags = ['--data-dir', node.data, '--admin', `http://127.0.0.1:${node.admin}`]
    execFileSync(this.#binary, ['agent', 'add', '--site', site, '--name', name, '--password-stdin', ...targetFlags], {
      input: PASSWORD,
    })
    const response = await fetch(`http://127.0.0.1:${node.port}/v1/agents/login`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ site, name, password: PASSWORD }),
    })
    const { agent, token } = (await response.json()) as { agent: string; token: string }
    if (role !== 'agent')
      execFileSync(this.#binary, ['admin', 'agents', 'set-role', agent, '--role', role, ...targetFlags])
    return token
  }
}
