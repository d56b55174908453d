import { expect, it } from 'vitest'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { loadClusterTranslator } from '../words.ts'
import { drainNode, moveReplica, moveTargets, removeNode, transferLeader } from './plans.ts'

const t = await loadClusterTranslator('en-GB')

it('a drain plan describes its effects', () => {
  const { view } = new FakeCluster()
  const plan = drainNode('n3', 6187)(view, t)
  expect(plan).toMatchObject({
    refusal: null,
    path: 'nodes/n3/state',
    request: { method: 'PUT', body: { state: 'draining' } },
  })
  expect(plan.text).toBe(
    'First, leadership of 2 shards moves to other nodes. Then its 6,187 connections close. Pages reconnect if they can reach another node, such as through a load balancer. The node keeps its replicas and continues to vote until you stop it.',
  )
})

it('a drain is refused when a shard would lose its majority', () => {
  const cluster = new FakeCluster(3)
  cluster.kill('n2')
  expect(drainNode('n3', 0)(cluster.view, t).refusal).toBe(
    'n2 is down. Without n3, all shards would lose quorum and stop accepting writes.',
  )
  const largerCluster = new FakeCluster(4, 1)
  largerCluster.kill('n4')
  expect(drainNode('n3', 0)(largerCluster.view, t).refusal).toBeNull()
})

it('a removal is refused when fewer than three active nodes would be left', () => {
  expect(removeNode('n3')(new FakeCluster(3).view, t).refusal).toMatch(/^Only 2 active nodes would remain/)
  expect(removeNode('n3')(new FakeCluster(4).view, t).refusal).toBeNull()
})

it('only a node that is up and has caught up can lead', () => {
  const cluster = new FakeCluster()
  expect(transferLeader('g1', 'n1')(cluster.view, t).refusal).toBeNull()
  const replica = cluster.view.shards[1]?.replicas[0]
  if (replica) replica.lag = 48_211
  expect(transferLeader('g1', 'n1')(cluster.view, t).refusal).toBe('n1 is still catching up. Try again later.')
  cluster.kill('n2')
  expect(transferLeader('g1', 'n2')(cluster.view, t).refusal).toBe('n2 is down.')
})

it('a replica moves only to a node without a copy of its shard', () => {
  const { view } = new FakeCluster(4)
  const [shard] = view.shards
  const [replica] = shard?.replicas ?? []
  if (!shard || !replica) throw new Error('no shard')
  expect(moveTargets(shard, view.nodes)).toEqual(['n4'])
  expect(moveReplica(shard, replica, 'n4')(view, t)).toMatchObject({ refusal: null, path: 'replicas/r1/move' })
  expect(moveReplica(shard, replica, 'n2')(view, t).refusal).toMatch(/^Every active node already has a replica of g0/)
})
