// An operator adds an alert target, pins a load shedding level and reads the diagnostics, on a real node.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage } from './browser.ts'
import { Cluster, type Node } from './cluster.ts'
import { nodeCard } from './cluster-page.ts'

let browser: Browser
let cluster: Cluster
const alerts: string[] = []
const wecom = createServer(async (request, response) => {
  alerts.push(JSON.parse(await text(request)).text.content)
  response.end('{"errcode":0}')
})

beforeAll(async () => {
  await new Promise<void>(done => wecom.listen(0, '127.0.0.1', done))
  cluster = await Cluster.start(1, ['--webhook-allow', '127.0.0.1/32'])
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
  wecom.close()
})

test('a pinned level shows on the page, refuses visitors and alerts the group bot', async () => {
  const node = cluster.nodes[0] as Node
  const api = `http://127.0.0.1:${node.port}/v1`
  const newVisitor = async () => (await fetch(`${api}/sites/demo/visitors`, { method: 'POST' })).status
  await fetch(`${api}/me`, { headers: { Authorization: `Bearer ${await cluster.agent('ann')}` } })
  const { page, errors } = await openPage(await browser.newContext({ locale: 'en-GB' }))
  const open = (name: string) => page.getByRole('link', { name }).click()
  const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click()
  const choose = async (label: string, shown: string) => {
    await open('Load')
    await page.getByLabel('Load shedding').selectOption({ label })
    await press('Save')
    await nodeCard(page, 'n1').getByText(shown).waitFor()
  }
  await page.goto(`http://127.0.0.1:${node.admin}/cluster/`)
  await page
    .getByLabel('Admin password or API token')
    .fill(JSON.parse(readFileSync(join(node.data, 'admin.json'), 'utf8')).token)
  await press('Sign in')
  await page.getByRole('heading', { name: 'Encryption at rest Off' }).waitFor()
  // The login tries the credential both as a password and as a token, so one attempt gets a 401.
  errors.length = 0

  await open('Alerts')
  await page.getByLabel('Name').fill('on-call')
  await page.getByLabel('Webhook URL').fill(`http://127.0.0.1:${(wecom.address() as AddressInfo).port}/send?key=k`)
  await press('Save target')
  await press('Send test alert')
  await page.getByText('The test alert was delivered.').waitFor()

  await choose('Pinned to level 3', 'Level 3')
  expect(await newVisitor()).toBe(503)
  await expect.poll(() => alerts[1], { timeout: 20_000 }).toContain('n1 sheds load at level 3')
  await page.getByRole('row', { name: /Allocator fragmentation [\d.]+%/ }).waitFor()
  await page.getByRole('cell', { name: /^\S+ \(demo\)$/ }).waitFor()
  await open('Nodes')
  await page.getByText('Load shedding on n1 is pinned to level 3.').waitFor()
  await choose('Automatic', 'Normal')
  expect(await newVisitor()).toBe(200)

  await open('Alerts')
  await press('Remove')
  await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click()
  await page.getByText('No alert targets yet.').waitFor()
  expect(errors).toEqual([])
})
