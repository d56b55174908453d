// The conversation pane's header and log, against a real node.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { ConversationView } from '../api/types.ts'
import { PASSWORD } from './cluster.ts'
import { type Customer, TestSite } from './test-site.ts'

const site = new TestSite()
let page: Page

beforeAll(async () => {
  await site.start()
  site.proxy.servesDist = true
  await site.api('PUT', 'seats/a1', { capacity: 2, teams: [] })
  await site.api('POST', 'agents', { name: 'kim', password: PASSWORD })
  page = await site.logIn()
})
afterAll(() => site.stop())

const header = () => page.getByRole('main').locator('header')
const eventually = <T>(read: () => Promise<T>) => expect.poll(read)
const viewOf = ({ session }: Customer) => site.api<ConversationView>('GET', `conversations/${session}`)

async function open({ name, session }: Customer) {
  await page.goto(`${site.base}console/#all/${session}`)
  await page.getByRole('main', { name: `Conversation with ${name}` }).waitFor()
}

test('a search result early in a long conversation is scrolled to and marked', async () => {
  const ann = await site.customer('Ann')
  await page.locator(`#row-${ann.session}`).waitFor()
  for (let at = 0; at < 130; at++) {
    await site.api('POST', `conversations/${ann.session}/events`, { text: at === 12 ? 'The zipper' : `Reply ${at}` })
  }
  await page.reload()
  await page.locator(`#row-${ann.session}`).waitFor()
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox').fill('zipper')
  await page.getByRole('option', { name: 'The zipper' }).click()
  const found = page.getByRole('log').locator('[aria-current=true]', { hasText: 'The zipper' })
  await found.waitFor()
  await expect.poll(async () => (await found.boundingBox())?.y).toSatisfy((top: number) => top > 100 && top < 600)
})

test('the header shows the SLA deadline until the agent replies', async () => {
  await site.api('PUT', 'sla', { first_response_seconds: 3600, next_response_seconds: 1 })
  const bob = await site.customer('Bob')
  await open(bob)
  await header().getByText('Due in').waitFor()
  await page.getByRole('textbox', { name: 'Reply to Bob' }).fill('Hi')
  await page.keyboard.press('Enter')
  await header().getByText('Due in').waitFor({ state: 'detached' })
  bob.chat.send('Are you there?')
  await header().getByText('Overdue by').waitFor()
})

test("a supervisor resolves a waiting conversation and reassigns a colleague's", async () => {
  await site.api('PUT', 'seats/a1', { capacity: 0, teams: [] })
  const spam = await site.customer('Spam')
  await open(spam)
  await header().getByRole('button', { name: 'Assign', exact: true }).waitFor()
  await header().getByRole('button', { name: 'Resolve' }).click()
  await eventually(() => viewOf(spam)).toMatchObject({ state: 'closed' })

  await site.logIn('/desk/console/', 'kim')
  const cat = await site.customer('Cat')
  await eventually(() => viewOf(cat)).toMatchObject({ agent: 'a2' })
  await site.api('PUT', 'seats/a1', { capacity: 5, teams: [] })
  await open(cat)
  await header().getByRole('button', { name: 'Assign', exact: true }).click()
  await page.getByRole('option', { name: 'Assign to me' }).click()
  await eventually(() => viewOf(cat)).toMatchObject({ state: 'open', agent: 'a1' })
})
