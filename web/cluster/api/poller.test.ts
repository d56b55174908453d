import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { AdminApiError } from './admin-client.ts'
import { login } from './credential.ts'
import { ClusterPoller } from './poller.ts'

const OWN_URL = 'http://10.0.0.1:9080/'
let cluster: FakeCluster
let poller: ClusterPoller

beforeEach(async () => {
  cluster = new FakeCluster()
  vi.stubGlobal('fetch', cluster.fetch)
  poller = new ClusterPoller((await login(OWN_URL, 'secret')).client, () => {})
  await poller.poll()
})
afterEach(() => vi.unstubAllGlobals())

const leaders = () => poller.state.view?.shards.map(shard => shard.leader)

it('a dead node is no longer a leader after the next poll', async () => {
  for (const node of cluster.view.nodes) node.up = node.node !== 'n2'
  await poller.poll()
  expect(leaders()).toEqual(['n1', 'n3', null, 'n1', 'n3', null, 'n1'])
  expect(poller.state.downSince).toHaveProperty('n2')
})

it('polling fails over when the home node dies', async () => {
  cluster.kill('n1')
  cluster.unreachable.add('n1')
  await poller.poll()
  expect(poller.state).toMatchObject({ home: 'n1', isDisconnected: false, view: { node: 'n2' } })
  expect(leaders()).not.toContain('n1')
})

it('the last view and fallback URLs remain when no node responds', async () => {
  for (const { node } of cluster.view.nodes) cluster.unreachable.add(node)
  await poller.poll()
  expect(poller.state.isDisconnected).toBe(true)
  expect(poller.state.fallbacks.map(fallback => fallback.url)).toEqual([
    'http://10.0.0.2:9080/',
    'http://10.0.0.3:9080/',
  ])
  expect(leaders()).not.toContain('n1')
  cluster.unreachable.clear()
  await poller.poll()
  expect(poller.state.isDisconnected).toBe(false)
})

it('the history is fetched again as soon as a leader changes', async () => {
  cluster.kill('n2')
  await poller.poll()
  const leadersOfG2 = () => poller.state.changes.filter(change => change.shard === 'g2').map(change => change.node)
  await vi.waitFor(() => expect(leadersOfG2()).toEqual(['n2', 'n1']))
})

it('a 401 fails the login and signs the operator out', async () => {
  vi.stubGlobal('fetch', async () => new Response('{"title":"Unauthorized"}', { status: 401 }))
  await expect(login(OWN_URL, 'wrong')).rejects.toThrow(AdminApiError)
  const onLogout = vi.fn()
  await new ClusterPoller(poller.client, onLogout).poll()
  expect(onLogout).toHaveBeenCalled()
})

it('a poll tries the next node while the home node hangs', async () => {
  vi.stubGlobal('fetch', (url: string, init?: RequestInit) =>
    url.startsWith(OWN_URL) ? new Promise(() => {}) : cluster.fetch(url, init),
  )
  const startedAt = Date.now()
  await poller.poll()
  expect(poller.state).toMatchObject({ isDisconnected: false, view: { node: 'n2' } })
  expect(Date.now() - startedAt).toBeLessThan(2000)
})
