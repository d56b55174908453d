// Checks the cluster page while nodes fail, including the node that served it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage } from './browser.ts'
import { Cluster, type Node, SHARDED, until } from './cluster.ts'
import { type Leaders, nodeCard, openCluster, shownLeaders } from './cluster-page.ts'

/** Speed depends on the machine, so only `MEASURE=1` asserts it. */
const { MEASURE } = process.env
/** The page must show a failed node or a new leader within this time. */
const SEEN_WITHIN_MS = 2000
const POLL_INTERVAL_MS = 100

let browser: Browser
let cluster: Cluster
let page: Page

/** Returns the admin token that CLI commands on the node's machine use. */
function credential({ data }: Node): string {
  return JSON.parse(readFileSync(join(data, 'admin.json'), 'utf8')).token
}

beforeAll(async () => {
  cluster = await Cluster.start(3, SHARDED)
  browser = await launch()
  const home = nodeAt(0)
  ;({ page } = await openPage(await browser.newContext({ locale: 'en-GB' })))
  await openCluster(page, `http://127.0.0.1:${home.admin}/cluster/`, credential(home))
})

afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
})

function nodeAt(index: number): Node {
  const node = cluster.nodes[index]
  if (!node) throw new Error(`there is no node ${index + 1}`)
  return node
}

/** Returns the leader of each shard, as reported by a running node. */
async function actualLeaders(node: Node): Promise<Leaders> {
  const headers = { Authorization: `Bearer ${credential(node)}` }
  const response = await fetch(`http://127.0.0.1:${node.admin}/admin/v1/cluster`, { headers })
  const { shards } = (await response.json()) as { shards: { shard: string; leader: string | null }[] }
  return Object.fromEntries(shards.map(({ shard, leader }) => [shard, leader ?? '']))
}

/** Returns the shards whose leader on the page differs from the one that `referenceNode` reports. */
async function wrongShards(referenceNode: Node): Promise<string[]> {
  const [shown, real] = await Promise.all([shownLeaders(page), actualLeaders(referenceNode)])
  // During an election, there is no leader to compare with.
  return Object.keys(real).filter(shard => real[shard] && shown[shard] && shown[shard] !== real[shard])
}

/** Returns the longest time for which the page showed a wrong leader. */
async function longestWrong(referenceNode: Node, during_ms: number): Promise<number> {
  let wrongSince = new Map<string, number>()
  let longest = 0
  for (const end = Date.now() + during_ms; Date.now() < end; ) {
    const wrong = await wrongShards(referenceNode)
    const now = Date.now()
    wrongSince = new Map(wrong.map(shard => [shard, wrongSince.get(shard) ?? now]))
    for (const since of wrongSince.values()) longest = Math.max(longest, now - since)
    await new Promise(resolve => setTimeout(resolve, POLL_INTERVAL_MS))
  }
  return longest
}

const card = (name: string) => nodeCard(page, name)

/** Waits until the page shows the node as down, and shows the new leaders of its shards. */
async function expectShownDown(name: string, referenceNode: Node, within_ms = SEEN_WITHIN_MS): Promise<void> {
  const since = Date.now()
  const wrong = MEASURE ? longestWrong(referenceNode, 15_000) : undefined
  await card(name).getByText(/^Down/).waitFor()
  if (wrong) {
    expect(Date.now() - since).toBeLessThan(within_ms)
    expect(await wrong).toBeLessThan(SEEN_WITHIN_MS)
  }
  await until('every shard has a leader on the page', 20_000, async () => {
    const leaders = Object.values(await shownLeaders(page))
    return leaders.every(leader => leader && leader !== name)
  })
  await expect.poll(() => wrongShards(referenceNode)).toEqual([])
}

test('a dead node is shown as down, and its shards with their new leaders', async () => {
  await expect.poll(async () => Object.values(await shownLeaders(page)).filter(Boolean).length).toBeGreaterThan(1)
  cluster.kill(nodeAt(1))
  await expectShownDown('n2', nodeAt(0))

  await cluster.run(nodeAt(1))
  await card('n2').getByText('Up', { exact: true }).waitFor()
})

test('the page fails over when the node that served it dies', async () => {
  cluster.kill(nodeAt(0))
  await expectShownDown('n1', nodeAt(2), 10_000)

  await cluster.run(nodeAt(0))
  await card('n1').getByText('Up', { exact: true }).waitFor()
})

test('a hung node is shown as down until it resumes', async () => {
  cluster.freeze(nodeAt(2))
  await expectShownDown('n3', nodeAt(1))

  cluster.resume(nodeAt(2))
  await card('n3').getByText('Up', { exact: true }).waitFor()
})

test('the page reports a lost quorum until a majority is back', async () => {
  const line = page.getByRole('status').filter({ hasText: 'lost quorum' })
  cluster.freeze(nodeAt(1))
  cluster.freeze(nodeAt(2))
  await line.waitFor({ timeout: 10_000 })
  cluster.resume(nodeAt(1))
  await line.waitFor({ state: 'detached', timeout: 20_000 })
  cluster.resume(nodeAt(2))
  await card('n3').getByText('Up', { exact: true }).waitFor()
})

test('an operator can erase the demo site', async () => {
  const demo = `http://127.0.0.1:${nodeAt(0).port}/demo/`
  expect((await fetch(demo)).status).toBe(200)
  await page.getByRole('link', { name: 'Sites' }).click()
  await page.getByRole('button', { name: 'Erase demo' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Type demo to confirm').fill('demo')
  const erased = page.getByText(/^Erased demo/)
  // Leaders still move after the faults above. The dialog then asks the operator to try again.
  await until('the demo is erased', 30_000, async () => {
    const deletion = page.waitForResponse(response => response.request().method() === 'DELETE')
    await dialog.getByRole('button', { name: 'Erase' }).click()
    await deletion
    await erased.or(dialog.getByText(/no leader right now/)).waitFor({ timeout: 20_000 })
    return erased.isVisible()
  })
  await page.getByRole('button', { name: 'Reopen demo' }).waitFor()
  await until('the demo is gone', 10_000, async () => (await fetch(demo)).status === 404)
})
