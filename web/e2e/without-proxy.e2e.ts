// Follows the README's three-node setup without a proxy. Each page knows the other nodes, and the node that served both
// pages is killed.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage, openView } from './browser.ts'
import { Cluster, PASSWORD } from './cluster.ts'
import { replyField } from './desk.ts'

let browser: Browser
let cluster: Cluster

beforeAll(async () => {
  cluster = await Cluster.start()
  await cluster.agent('ann')
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
})

async function open(path: string): Promise<Page> {
  const [first, ...others] = cluster.nodes.map(({ port }) => `127.0.0.1:${port}`)
  const { page } = await openPage(await browser.newContext({ viewport: { width: 1280, height: 800 } }))
  await page.goto(`http://${first}/${path}/?lang=en&nodes=${others.join(',')}`)
  return page
}

async function write(composer: ReturnType<Page['getByRole']>, text: string) {
  await composer.fill(text)
  await composer.press('Enter')
}

test('visitor and agent fail over to another node and keep writing', async () => {
  const consolePage = await open('console')
  await consolePage.getByLabel('Site').fill('demo')
  await consolePage.getByLabel('Username').fill('ann')
  await consolePage.getByLabel('Password').fill(PASSWORD)
  await consolePage.keyboard.press('Enter')
  await consolePage.getByRole('heading', { name: 'Your inbox' }).waitFor()

  const shop = await open('demo')
  await shop.getByRole('button', { name: 'Open chat' }).click()
  const chat = shop.frameLocator('iframe')
  await chat.getByRole('button', { name: 'Send us a message' }).click()
  const toAgent = chat.getByRole('textbox', { name: 'Write a message' })
  await write(toAgent, 'How long does shipping take?')
  await chat.getByRole('button', { name: 'Talk to a person' }).click()
  await consolePage.getByRole('listbox', { name: 'Your inbox' }).getByRole('option').click()
  const toVisitor = replyField(consolePage)
  await write(toVisitor, 'Let me look')
  await chat.getByRole('log').getByText('Let me look').waitFor()

  const [first] = cluster.nodes
  if (first) cluster.kill(first)
  await write(toVisitor, 'We have two')
  await chat.getByRole('log').getByText('We have two').waitFor()
  await write(toAgent, 'I take both')
  await consolePage.getByRole('log').getByText('I take both').waitFor()
  // An unanswered message that has just arrived would keep the conversation open.
  await write(toVisitor, 'They are yours')
  await chat.getByRole('log').getByText('They are yours').waitFor()
  for (const log of [chat.getByRole('log'), consolePage.getByRole('log')])
    for (const text of ['Let me look', 'We have two', 'I take both']) expect(await log.getByText(text).count()).toBe(1)
  // Resolving uses HTTP instead of the socket, so it must fail over too.
  await consolePage.keyboard.press('Escape')
  await consolePage.keyboard.press('e')
  await chat.getByText('ended', { exact: false }).first().waitFor()
  // The node that serves the pages' code is down, so these open only if they were preloaded.
  for (const name of ['Customers', 'Filtered']) {
    await openView(consolePage, name)
    await consolePage.getByRole('main').getByRole('heading', { name, exact: true }).waitFor()
  }
})
