import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { AdminApiError } from './admin-client.ts'
import { login } from './credential.ts'
import { ClusterPoller } from './poller.ts'

const OWN = 'http://10.0.0.1:9080/'
let cluster: FakeCluster
let watch: ClusterPoller

beforeEach(async () => {
  cluster = new FakeCluster()
  vi.stubGlobal('fetch', cluster.fetch)
  watch = new ClusterPoller((await login(OWN, 'secret')).operators, () => {})
  await watch.poll()
})
afterEach(() => vi.unstubAllGlobals())

const leaders = () => watch.state.view?.shards.map(shard => shard.leader)

it('a node that dies leads nothing from the next look on', async () => {
  for (const node of cluster.view.nodes) node.up = node.node !== 'n2'
  await watch.poll()
  expect(leaders()).toEqual(['n1', 'n3', null, 'n1', 'n3', null, 'n1'])
  expect(watch.state.downSince).toHaveProperty('n2')
})

it('the page goes on through another node when its own dies', async () => {
  cluster.kill('n1')
  cluster.unreachable.add('n1')
  await watch.poll()
  expect(watch.state).toMatchObject({ home: 'n1', isLost: false, view: { node: 'n2' } })
  expect(leaders()).not.toContain('n1')
})

it('when nobody answers, what was seen stays, and the other addresses are told', async () => {
  for (const { node } of cluster.view.nodes) cluster.unreachable.add(node)
  await watch.poll()
  expect(watch.state.isLost).toBe(true)
  expect(watch.state.doors.map(door => door.url)).toEqual(['http://10.0.0.2:9080/', 'http://10.0.0.3:9080/'])
  expect(leaders()).not.toContain('n1')
  cluster.unreachable.clear()
  await watch.poll()
  expect(watch.state.isLost).toBe(false)
})

it('with nodes of an older build the page shows the leaders that it saw itself', async () => {
  cluster.unknown.add('history/leaders')
  const old = new ClusterPoller(watch.operators, () => {})
  await old.poll()
  await vi.waitFor(() => expect(old.state.hasHistory).toBe(false))
  cluster.kill('n2')
  await old.poll()
  expect(old.state.changes.filter(change => change.shard === 'g2').map(change => change.node)).toEqual(['n2', 'n1'])
})

it('who is refused a password is asked again', async () => {
  vi.stubGlobal('fetch', async () => new Response('{"title":"Unauthorized"}', { status: 401 }))
  await expect(login(OWN, 'wrong')).rejects.toThrow(AdminApiError)
  const onLogout = vi.fn()
  await new ClusterPoller(watch.operators, onLogout).poll()
  expect(onLogout).toHaveBeenCalled()
})

it('while its own node hangs, the page asks the next one and does not wait for it', async () => {
  vi.stubGlobal('fetch', (url: string, init?: RequestInit) =>
    url.startsWith(OWN) ? new Promise(() => {}) : cluster.fetch(url, init),
  )
  const begun = Date.now()
  await watch.poll()
  expect(watch.state).toMatchObject({ isLost: false, view: { node: 'n2' } })
  expect(Date.now() - begun).toBeLessThan(2000)
})
