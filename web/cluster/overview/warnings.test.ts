import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import type { WarningCause } from '../api/types.ts'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { loadClusterTranslator } from '../words.ts'
import { shardsLosingQuorum } from './quorum.ts'
import { warningsOf } from './warnings.ts'

const clock = 'n2: the clock is 1m 28s behind those of the other nodes'
const unknown = 'n1: something that only a later version knows'
const health = {
  warnings: [clock, unknown],
  causes: [
    { node: 'n2', text: clock, about: 'clock', ahead_ms: -88_400, of_two: false },
    { node: 'n1', text: unknown, about: 'disk', path: '/' },
  ] as WarningCause[],
}

it("known warnings are translated, and unknown ones keep the node's text", async () => {
  expect(warningsOf(health, await loadClusterTranslator('zh-CN'))).toEqual([
    { text: 'n2 的时钟比其他节点慢 1 min 28 s，会影响消息时间戳，请用 NTP 校准', language: 'zh-CN' },
    { text: unknown, language: 'en' },
  ])
  expect(warningsOf({ warnings: [clock], causes: [] }, await loadClusterTranslator('en'))).toEqual([
    { text: clock, language: 'en' },
  ])
})

it('disk, link and client warnings include their measurements', async () => {
  const causes = [
    { node: 'n2', text: 'a', about: 'slow_disk', sync_ms: 480 },
    { node: 'n3', text: 'b', about: 'disk_space', free_bytes: 700 * 2 ** 20 },
    { node: 'n1', text: 'c', about: 'slow_link', to: ['n2', 'n3'], answer_ms: 210 },
    { node: 'n2', text: 'd', about: 'cut_link', to: 'n3' },
    { node: 'n1', text: 'e', about: 'lossy_link', to: ['n2'], percent: 12 },
    { node: 'n3', text: 'f', about: 'silent_clients', clients: 40 },
  ] as WarningCause[]
  const shown = warningsOf({ warnings: causes.map(cause => cause.text), causes }, await loadClusterTranslator('en'))
  expect(shown.map(warning => warning.text)).toEqual([
    'The disk on n2 is slow: an fsync took 480 ms. Messages may be delayed.',
    'n3 has only 734 MB of disk space left and will stop if it runs out. Free up space or expand the disk.',
    'Network latency from n1 to n2 and n3 is high: a round trip took 210 ms.',
    "n2 can't reach n3, but other nodes can. Check the network between them.",
    'Packet loss from n1 to n2 is 12%. Messages may be delayed.',
    "40 clients aren't responding to n3. Check the network between them.",
  ])
})

it('HTTPS warnings name the date or the cause', async () => {
  const expires_ms = new Date(2027, 0, 12, 12).getTime()
  const causes: WarningCause[] = [
    { node: 'n1', text: 'a', about: 'https_expiry', expires_ms, expired: true },
    { node: 'n2', text: 'b', about: 'https_files', why: '--tls-key key.pem does not match the certificate' },
    { node: 'n3', text: 'c', about: 'https_order', why: 'cannot reach the CA', retry_ms: expires_ms },
  ]
  const shown = warningsOf({ warnings: causes.map(cause => cause.text), causes }, await loadClusterTranslator('en'))
  expect(shown.map(warning => warning.text)).toEqual([
    expect.stringMatching(/^The HTTPS certificate on n1 expired on .*12.*2027/),
    expect.stringMatching(/^n2 is still using its previous HTTPS certificate.*does not match/),
    expect.stringMatching(/cannot reach the CA.*12:00/),
  ])
})

it('an outdated erasure list names its location', async () => {
  const causes: WarningCause[] = [{ node: null, text: 'a', about: 'erasure_lists', locations: ['/backups'] }]
  const shown = warningsOf({ warnings: ['a'], causes }, await loadClusterTranslator('en'))
  expect(shown[0]?.text).toMatch(/^No node updates the erasure list at \/backups,/)
})

it('a copied data directory names its node and the next step', async () => {
  const causes: WarningCause[] = [{ node: 'n3', text: 'a', about: 'copied_directory' }]
  const shown = warningsOf({ warnings: ['a'], causes }, await loadClusterTranslator('en'))
  expect(shown[0]?.text).toMatch(/^n3 started from a copy.*Start all nodes that are down.*directory of n3/)
})

it('an overdue erasure names its node', async () => {
  const causes: WarningCause[] = [{ node: 'n2', text: 'a', about: 'erasure_overdue', age_ms: 7_200_000 }]
  const shown = warningsOf({ warnings: ['a'], causes }, await loadClusterTranslator('en'))
  expect(shown[0]?.text).toMatch(/^Data that was erased 2 ?h.* ago is still on the disk of n2/)
})

it('stalled encryption and lost alert targets name the cause or the targets', async () => {
  const causes: WarningCause[] = [
    { node: 'n1', text: 'a', about: 'encryption_stalled', why: 'the archive is unavailable' },
    { node: null, text: 'b', about: 'alert_targets', names: ['ops', 'on-call'] },
  ]
  const shown = warningsOf({ warnings: causes.map(cause => cause.text), causes }, await loadClusterTranslator('en'))
  expect(shown.map(warning => warning.text)).toEqual([
    expect.stringMatching(/^n1 can't finish.*the archive is unavailable/),
    expect.stringMatching(/^No alerts are sent to ops and on-call,/),
  ])
})

it('lost archive objects are counted', async () => {
  const causes: WarningCause[] = [{ node: 'n2', text: 'a', about: 'archive_lost', count: 3 }]
  const shown = warningsOf({ warnings: ['a'], causes }, await loadClusterTranslator('en'))
  expect(shown[0]?.text).toMatch(/^n2 found objects missing from the archive \(3\)/)
})

it('a copy shows its progress, and its replica does not count toward a quorum', async () => {
  const cluster = new FakeCluster()
  cluster.startCopy()
  expect(warningsOf(cluster.health, await loadClusterTranslator('en')).map(warning => warning.text)).toEqual([
    'n3 is copying g1: 12 GB of 58 GB, about 23 min 10 s left.',
    "Don't stop n1 or n2 now. That would interrupt the service.",
  ])
  const { shards, nodes } = cluster.view
  expect(['n2', 'n3'].map(node => shardsLosingQuorum(node, shards, nodes))).toEqual([['g1'], []])
})

async function blockedCopyInChinese(blocked: string) {
  const copy = { sent_bytes: 0, total_bytes: 0, remaining_s: null, blocked }
  const causes: WarningCause[] = [{ node: 'n3', text: 'a', about: 'replica_copy', shard: 'g1', copy }]
  return warningsOf({ warnings: ['a'], causes }, await loadClusterTranslator('zh-CN'))[0]?.text
}

it.each([
  ['the node is copying another shard first', 'n3 正在复制其他分片，完成后再复制 g1'],
  [
    "the node's disk has no room for the copy: free up space or enlarge the disk",
    'n3 的磁盘空间不足，无法复制 g1，请清理磁盘或扩容',
  ],
])('a blocked copy translates the reason "%s"', async (reason, text) => {
  const source = readFileSync(new URL('../../../cluster/src/raft/snapshot_receiver.rs', import.meta.url), 'utf8')
  expect(source).toContain(`"${reason}"`)
  expect(await blockedCopyInChinese(reason)).toBe(text)
})

it('a blocked copy shows any other reason untranslated', async () => {
  expect(await blockedCopyInChinese('timed out')).toBe('n3 正在等待复制 g1，原因：timed out')
})
