import { expect, it } from 'vitest'
import type { ClusterState } from '../api/poller.ts'
import { withoutDeadLeaders } from '../api/poller.ts'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { loadClusterTranslator } from '../words.ts'
import { summarizeHealth } from './health.ts'

const say = await loadClusterTranslator('en-GB')
const chinese = await loadClusterTranslator('zh-CN')

const seen = (cluster: FakeCluster): ClusterState => ({
  view: withoutDeadLeaders(cluster.view),
  seenAt: cluster.now,
  home: 'n1',
  isLost: false,
  doors: [],
  changes: cluster.changes,
  hasHistory: true,
  figures: {},
  downSince: {},
})

it('a healthy cluster says that everything works', () => {
  const cluster = new FakeCluster()
  expect(summarizeHealth(seen(cluster), say)).toEqual({
    tone: 'good',
    title: 'All systems operational',
    text: 'All 3 nodes are up, and every shard has a leader.',
  })
})

it('with a node down every chat goes on, after a time that is told', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2', 90_000)
  expect(summarizeHealth(seen(cluster), say)).toEqual({
    tone: 'warn',
    title: 'n2 is down. Conversations are not affected.',
    text: '2 shards elected new leaders within 47 ms. Restart n2 before another node goes down.',
  })
  expect(summarizeHealth(seen(cluster), chinese)?.title).toBe('n2 已宕机，对话不受影响')
})

it('nobody reads that chats go on while a shard has no leader', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2')
  const [, , shard] = cluster.view.shards
  if (shard) cluster.lead(shard, null)
  expect(summarizeHealth(seen(cluster), say)).toMatchObject({ tone: 'bad', title: 'g2 has no leader right now' })
})

it('a leader that does not answer is none', () => {
  const cluster = new FakeCluster()
  // The node that answers still remembers the leader that has just died.
  for (const node of cluster.view.nodes) node.up = node.node !== 'n2'
  expect(summarizeHealth(seen(cluster), say)).toMatchObject({
    tone: 'bad',
    title: 'g2 and g5 have no leader right now',
  })
})

it('a lost majority says which nodes to start', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2')
  cluster.kill('n3')
  const said = summarizeHealth(seen(cluster), say)
  expect(said).toMatchObject({ tone: 'bad', title: 'All conversations are unavailable' })
  expect(said?.text).toMatch(/Acknowledged messages are safe\. Restart n2 or n3\.$/)
})

it('without a majority of the meta group chats go on', () => {
  const cluster = new FakeCluster(5)
  const [meta] = cluster.view.shards
  if (meta) {
    meta.leader = null
    for (const [at, replica] of meta.replicas.entries()) replica.node = ['n1', 'n4', 'n5'][at] ?? ''
  }
  for (const node of cluster.view.nodes) node.up = !['n4', 'n5'].includes(node.node)
  expect(summarizeHealth(seen(cluster), say)?.title).toBe(
    'Cluster changes are unavailable. Conversations are not affected',
  )
})

it('a clock that is off needs attention', () => {
  const cluster = new FakeCluster()
  cluster.health.warnings.push('n2: the clock is 4.2 s ahead')
  expect(summarizeHealth(seen(cluster), say)).toMatchObject({
    tone: 'warn',
    title: 'The cluster needs attention. Conversations are still available',
  })
})
