// Every screen of the cluster page, and the steps that lead to it.
import type { FakeCluster } from '../testing/fake-cluster.ts'

export interface State {
  /** The section to open. Default: the first one. */
  section?: string
  /** Changes the cluster before the page loads. */
  prepare?: (cluster: FakeCluster) => void
  /** Runs after the page has loaded. */
  act?: (cluster: FakeCluster) => void | Promise<void>
}

const MINUTE_MS = 60_000

const click = (selector: string) => document.querySelector<HTMLElement>(selector)?.click()

export const states: Readonly<Record<string, State>> = {
  login: {},
  healthy: {},
  'node-down': { prepare: cluster => cluster.kill('n2', 1.5 * MINUTE_MS) },
  'no-quorum': {
    prepare: cluster => {
      cluster.kill('n2', 3 * MINUTE_MS)
      cluster.kill('n3', MINUTE_MS)
    },
  },
  electing: {
    prepare: cluster => {
      const [, , shard] = cluster.view.shards
      if (shard) cluster.setLeader(shard, null, 800)
    },
  },
  behind: {
    prepare: cluster => {
      const replica = cluster.view.shards[4]?.replicas[0]
      if (replica) replica.lag = 212
      cluster.warn({ node: 'n2', text: 'n2: the clock is 4s ahead', about: 'clock', ahead_ms: 4200, of_two: false })
    },
  },
  copying: { prepare: cluster => cluster.startCopy() },
  'upgrade-unfinished': {
    prepare: cluster => {
      cluster.view.health.upgrade_unfinished = true
    },
    act: () => until(() => document.querySelector('.health p + p')),
  },
  'switched-node': {
    act: async cluster => {
      cluster.kill('n1')
      cluster.unreachable.add('n1')
      await until(() => document.querySelector('.node.down'))
    },
  },
  'disconnected-tunnel': {
    prepare: cluster => {
      for (const node of cluster.view.nodes) node.admin = '127.0.0.1:9080'
    },
    act: async cluster => {
      cluster.unreachable.add('n1')
      await until(() => document.querySelector('.tunnels li'))
    },
  },
  disconnected: {
    act: async cluster => {
      for (const node of cluster.view.nodes) cluster.unreachable.add(node.node)
      await until(() => document.querySelector('.fallback-nodes li'))
    },
  },
  'node-menu': { act: () => click('.node:nth-child(3) .menu-root button') },
  'shard-menu': { act: () => click('.shard-name') },
  drain: { act: () => pick('.node:nth-child(3) .menu-root button', 1) },
  'drain-refused': {
    prepare: cluster => cluster.kill('n2', MINUTE_MS),
    act: () => pick('.node:nth-child(3) .menu-root button', 1),
  },
  remove: { act: () => pick('.node:nth-child(3) .menu-root button', 2) },
  'transfer-leader': { act: () => pick('tr:nth-child(2) .shard-name', 1) },
  move: {
    prepare: cluster => {
      const [first] = cluster.view.nodes
      if (first) cluster.view.nodes.push({ ...first, node: 'n4', zone: 'rack 4', admin: '10.0.0.4:9080' })
    },
    act: () => pick('tr:nth-child(2) .shard-name', 3),
  },
  drained: {
    act: async cluster => {
      await pick('.node:nth-child(3) .menu-root button', 1)
      click('dialog .btn:last-child')
      await until(() => cluster.calls.length > 0 && !document.querySelector('dialog'))
    },
  },
  'new-node': {
    act: async () => {
      click('.title .btn')
      await until(() => document.querySelector('dialog'))
    },
  },
  trace: {
    section: 'trace',
    act: async () => {
      await fill('[list]', 's7f3k')
      click('main [type=submit]')
      await until(() => document.querySelector('.trace-steps'))
    },
  },
  drills: { section: 'drills' },
  'drill-refused': {
    section: 'drills',
    act: async cluster => {
      cluster.writeError = 'drills are not allowed: start the nodes with --allow-drills'
      click('main [type=submit]')
      await until(() => document.querySelector('.alert'))
    },
  },
  backups: { section: 'backups' },
  upgrade: { section: 'upgrade' },
  settings: { section: 'settings', act: () => fill('.settings .input', '12') },
  sites: {
    section: 'sites',
    act: async () => {
      await until(() => document.querySelector('.btn.danger'))
      click('.btn.danger')
    },
  },
  tokens: {
    section: 'tokens',
    act: async () => {
      await fill('main .input', 'deploy')
      click('main [type=submit]')
      await until(() => document.querySelector('.command'))
    },
  },
  load: { section: 'load', act: () => until(() => document.querySelector('.cpu-table')) },
  alerts: { section: 'alerts', act: () => until(() => document.querySelector('.card-section')) },
  certificates: { section: 'certificates', act: () => click('main header .btn') },
  audit: { section: 'audit', act: () => until(() => document.querySelector('.audit')) },
  api: { section: 'api', act: openRoute },
  monitor: {
    prepare: cluster => {
      cluster.role = 'monitor'
    },
  },
  phone: { act: () => click('.topbar .icon-button') },
}

async function openRoute() {
  await until(() => document.querySelector('.api summary'))
  click('.api summary')
  await until(() => document.querySelector('.api form'))
}

async function fill(field: string, text: string) {
  await until(() => document.querySelector(field))
  const input = document.querySelector<HTMLInputElement>(field)
  if (!input) return
  input.value = text
  input.dispatchEvent(new Event('input', { bubbles: true }))
  await new Promise(resolve => setTimeout(resolve, 50))
}

/** Opens a menu, and picks its nth entry. */
async function pick(button: string, entry: number) {
  click(button)
  await until(() => document.querySelector('.menu'))
  click(`.menu [role=menuitem]:nth-child(${entry})`)
  await until(() => document.querySelector('dialog'))
}

async function until(condition: () => unknown) {
  while (!condition()) await new Promise(resolve => setTimeout(resolve, 20))
}
