import { expect, it } from 'vitest'
import type { ClusterState } from '../api/poller.ts'
import { withoutDeadLeaders } from '../api/poller.ts'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { loadClusterTranslator } from '../words.ts'
import { summarizeHealth } from './health.ts'

const t = await loadClusterTranslator('en-GB')
const chinese = await loadClusterTranslator('zh-CN')

const stateOf = (cluster: FakeCluster): ClusterState => ({
  view: withoutDeadLeaders(cluster.view),
  seenAt: cluster.now,
  home: 'n1',
  isDisconnected: false,
  fallbacks: [],
  changes: cluster.changes,
  metrics: {},
  downSince: {},
})

it('a healthy cluster is reported as operational', () => {
  const cluster = new FakeCluster()
  expect(summarizeHealth(stateOf(cluster), t)).toEqual({
    tone: 'good',
    title: 'All systems operational',
    text: 'All 3 nodes are up, and every shard has a leader.',
  })
})

it('a failing backup schedule is a warning', () => {
  const cluster = new FakeCluster()
  cluster.view.health.backups_failing = true
  expect(summarizeHealth(stateOf(cluster), t)).toMatchObject({ tone: 'warn', title: expect.stringContaining('backup') })
})

it('another warning hides neither a failing backup nor an unfinished upgrade', () => {
  const cluster = new FakeCluster()
  Object.assign(cluster.view.health, { backups_failing: true, upgrade_unfinished: true, warnings: ['disk is full'] })
  expect(summarizeHealth(stateOf(cluster), t)?.text).toMatch(/backup.*unfinished/)
})

it('an upgrade that is not finalized is reported as unfinished', () => {
  const cluster = new FakeCluster()
  cluster.view.health.upgrade_unfinished = true
  const title = expect.stringContaining('unfinished')
  expect(summarizeHealth(stateOf(cluster), t)).toMatchObject({ tone: 'warn', title })
})

it('one node down is a warning that includes the failover time', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2', 90_000)
  expect(summarizeHealth(stateOf(cluster), t)).toEqual({
    tone: 'warn',
    title: 'n2 is down. Conversations are not affected.',
    text: '2 shards elected new leaders within 47 ms. Restart n2 before another node goes down.',
  })
  expect(summarizeHealth(stateOf(cluster), chinese)?.title).toBe('n2 已宕机，对话不受影响')
})

it('replicas that are missing on running nodes are not reported as an election', () => {
  const cluster = new FakeCluster()
  const [, , shard] = cluster.view.shards
  if (shard) cluster.setLeader(shard, null)
  cluster.view.health.shards_without_majority = ['g2']
  expect(summarizeHealth(stateOf(cluster), t)?.text).toMatch(/^g2 has lost quorum. Some nodes are running without/)
})

it('a shard without a leader is reported as an outage', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2')
  const [, , shard] = cluster.view.shards
  if (shard) cluster.setLeader(shard, null)
  expect(summarizeHealth(stateOf(cluster), t)).toMatchObject({ tone: 'bad', title: 'g2 has no leader right now' })
})

it('a shard whose leader is down counts as leaderless', () => {
  const cluster = new FakeCluster()
  // The responding node still reports the leader that has just died.
  for (const node of cluster.view.nodes) node.up = node.node !== 'n2'
  expect(summarizeHealth(stateOf(cluster), t)).toMatchObject({
    tone: 'bad',
    title: 'g2 and g5 have no leader right now',
  })
})

it('a lost quorum names the nodes to restart', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2')
  cluster.kill('n3')
  const summary = summarizeHealth(stateOf(cluster), t)
  expect(summary).toMatchObject({ tone: 'bad', title: 'All conversations are unavailable' })
  expect(summary?.text).toMatch(/only on the disks of the nodes that are down\. Restart n2 or n3\.$/)
})

it('a node whose address was taken is not named for a restart', () => {
  const cluster = new FakeCluster()
  cluster.kill('n2')
  const old = cluster.view.nodes[1]
  if (old) cluster.view.nodes.push({ ...old, node: 'n4', up: true })
  expect(summarizeHealth(stateOf(cluster), t)?.text).toMatch(/^Another node has the address of n2/)
  cluster.kill('n3')
  expect(summarizeHealth(stateOf(cluster), t)?.text).toContain('Restart n3. Another node has the address of n2')
})

it('conversations continue when the meta group loses quorum', () => {
  const cluster = new FakeCluster(5)
  const [meta] = cluster.view.shards
  if (meta) {
    meta.leader = null
    for (const [index, replica] of meta.replicas.entries()) replica.node = ['n1', 'n4', 'n5'][index] ?? ''
  }
  for (const node of cluster.view.nodes) node.up = !['n4', 'n5'].includes(node.node)
  expect(summarizeHealth(stateOf(cluster), t)?.title).toBe(
    'Cluster changes are unavailable. Conversations are not affected',
  )
})

it('clock skew is reported as a warning', () => {
  const cluster = new FakeCluster()
  cluster.health.warnings.push('n2: the clock is 4.2 s ahead')
  expect(summarizeHealth(stateOf(cluster), t)).toMatchObject({
    tone: 'warn',
    title: 'The cluster needs attention. Conversations are still available',
  })
})
