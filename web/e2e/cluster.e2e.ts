// What operators see in a browser while nodes die, the one that served their page too.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage } from './browser.ts'
import { Cluster, type Node, until } from './cluster.ts'
import { type Leaders, nodeCard, openCluster, shownLeaders } from './cluster-page.ts'

/** Speed depends on the machine, so only `MEASURE=1` asserts it. */
const { MEASURE } = process.env
/** A fault is seen, and a leader that has changed is corrected, this soon. */
const SEEN_WITHIN_MS = 2000
const LOOK_EVERY_MS = 100

let browser: Browser
let cluster: Cluster
let page: Page

/** The token that the commands on a node's machine use. */
function credential({ data }: Node): string {
  return JSON.parse(readFileSync(join(data, 'admin.json'), 'utf8')).token
}

beforeAll(async () => {
  cluster = await Cluster.start()
  browser = await launch()
  const home = at(0)
  ;({ page } = await openPage(await browser.newContext({ locale: 'en-GB' })))
  await openCluster(page, `http://127.0.0.1:${home.admin}/cluster/`, credential(home))
})

afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
})

function at(index: number): Node {
  const node = cluster.nodes[index]
  if (!node) throw new Error(`there is no node ${index + 1}`)
  return node
}

/** Who leads each shard, as a node says that is up. */
async function trueLeaders(node: Node): Promise<Leaders> {
  const headers = { Authorization: `Bearer ${credential(node)}` }
  const answer = await fetch(`http://127.0.0.1:${node.admin}/admin/v1/cluster`, { headers })
  const { shards } = (await answer.json()) as { shards: { shard: string; leader: string | null }[] }
  return Object.fromEntries(shards.map(({ shard, leader }) => [shard, leader ?? '']))
}

/** The shards for which the page shows another leader than a node that is up. */
async function wrongShards(witness: Node): Promise<string[]> {
  const [shown, real] = await Promise.all([shownLeaders(page), trueLeaders(witness)])
  // Between two leaders there is nobody whom the page could name.
  return Object.keys(real).filter(shard => real[shard] && shown[shard] && shown[shard] !== real[shard])
}

/** Returns the longest time for which the page showed a wrong leader. */
async function longestWrong(witness: Node, during_ms: number): Promise<number> {
  let wrongSince = new Map<string, number>()
  let longest = 0
  for (const end = Date.now() + during_ms; Date.now() < end; ) {
    const wrong = await wrongShards(witness)
    const now = Date.now()
    wrongSince = new Map(wrong.map(shard => [shard, wrongSince.get(shard) ?? now]))
    for (const since of wrongSince.values()) longest = Math.max(longest, now - since)
    await new Promise(resolve => setTimeout(resolve, LOOK_EVERY_MS))
  }
  return longest
}

const card = (name: string) => nodeCard(page, name)

/** The page shows that a node is down, and who leads its shards now. */
async function isSeenDown(name: string, witness: Node, within_ms = SEEN_WITHIN_MS): Promise<void> {
  const since = Date.now()
  const wrong = MEASURE ? longestWrong(witness, 15_000) : undefined
  await card(name).getByText(/^Down/).waitFor()
  if (wrong) {
    expect(Date.now() - since).toBeLessThan(within_ms)
    expect(await wrong).toBeLessThan(SEEN_WITHIN_MS)
  }
  await until('every shard has a leader on the page', 20_000, async () => {
    const leaders = Object.values(await shownLeaders(page))
    return leaders.every(leader => leader && leader !== name)
  })
  await expect.poll(() => wrongShards(witness)).toEqual([])
}

test('a dead node is shown as down, and its shards with their new leaders', async () => {
  await expect.poll(async () => Object.values(await shownLeaders(page)).filter(Boolean).length).toBeGreaterThan(1)
  cluster.kill(at(1))
  await isSeenDown('n2', at(0))

  await cluster.run(at(1))
  await card('n2').getByText('Up', { exact: true }).waitFor()
})

test('the page goes on by itself when the node dies that served it', async () => {
  cluster.kill(at(0))
  await isSeenDown('n1', at(2), 10_000)

  await cluster.run(at(0))
  await card('n1').getByText('Up', { exact: true }).waitFor()
})

test('a node that hangs is shown like a dead one, and is back when it goes on', async () => {
  cluster.freeze(at(2))
  await isSeenDown('n3', at(1))

  cluster.goOn(at(2))
  await card('n3').getByText('Up', { exact: true }).waitFor()
})

test('without a majority the page says that chats stand still, until there is one again', async () => {
  const line = page.getByRole('status').filter({ hasText: 'lost quorum' })
  cluster.freeze(at(1))
  cluster.freeze(at(2))
  await line.waitFor({ timeout: 10_000 })
  cluster.goOn(at(1))
  await line.waitFor({ state: 'detached', timeout: 20_000 })
  cluster.goOn(at(2))
  await card('n3').getByText('Up', { exact: true }).waitFor()
})

test('the demo is erased once nobody needs it', async () => {
  const demo = `http://127.0.0.1:${at(0).port}/demo/`
  expect((await fetch(demo)).status).toBe(200)
  await page.getByRole('link', { name: 'Sites' }).click()
  await page.getByRole('button', { name: 'Erase demo' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Type demo to confirm').fill('demo')
  const erased = page.getByText(/^Erased demo/)
  // Leaders still move after the faults above. The dialog then asks the operator to try again.
  await until('the demo is erased', 30_000, async () => {
    const answer = page.waitForResponse(response => response.request().method() === 'DELETE')
    await dialog.getByRole('button', { name: 'Erase' }).click()
    await answer
    await erased.or(dialog.getByText(/no leader right now/)).waitFor({ timeout: 20_000 })
    return erased.isVisible()
  })
  await page.getByRole('button', { name: 'Reopen demo' }).waitFor()
  await until('the demo is gone', 10_000, async () => (await fetch(demo)).status === 404)
})
