// Formatting, canned replies, mentions and delivery states in the console, against a real node.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { CannedView } from '../api/types.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { PASSWORD } from './cluster.ts'
import { type Customer, TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
let page: Page

beforeAll(async () => {
  await site.start()
  site.proxy.servesDist = true
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
  await site.api('POST', 'agents', { name: 'alder', password: PASSWORD })
  await site.api('PUT', `canned/${encodeURIComponent('退货')}`, { text: '七天内可退' })
  await site.api('PUT', 'canned/hi', { text: 'Hi {{visitor.name}} from {{visitor.city}}!' })
  for (let at = 0; at < 6; at++) await site.api('PUT', `canned/more${at}`, { text: 'More' })
  page = await site.logIn()
})
afterAll(() => site.stop())

const field = () => page.locator('.composer textarea')
const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
const press = (key: string) => page.keyboard.press(key)
const expectSent = ({ session }: Customer, sent: string[]) => expect.poll(() => site.sentTo(session)).toEqual(sent)

async function open(name: string): Promise<Customer> {
  const customer = await site.customer(name)
  await page.locator(`#row-${customer.session}`).click()
  await page.getByRole('textbox', { name: `Reply to ${name}` }).waitFor()
  return customer
}

test('a clipboard with both text and an image is pasted as text', async () => {
  await open('Pat')
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page.evaluate(() => {
    const canvas = new OffscreenCanvas(1, 1)
    canvas.getContext('2d')
    const text = new Blob(['Order 17'], { type: 'text/plain' })
    return navigator.clipboard.write([new ClipboardItem({ 'text/plain': text, 'image/png': canvas.convertToBlob() })])
  })
  await press('Control+v')
  await expect.poll(() => field().inputValue()).toBe('Order 17')
  expect(await page.locator('.uploads').count()).toBe(0)
})

test("an agent's formatting is previewed and rendered, and a visitor's is not", async () => {
  const ann = await open('Ann')
  await page.keyboard.type('2*3*4 is big')
  await press('Control+b')
  await press('Control+z')
  await expect.poll(() => field().inputValue()).toBe('2*3*4 is big')
  await press('Control+b')
  await press('End')
  await press('Shift+Enter')
  await click('Bulleted list')
  await page.keyboard.type('snake_case_name')
  await press('Shift+Enter')
  await page.keyboard.type('returns')
  await press('Control+Shift+ArrowLeft')
  await press('Control+k')
  await page.keyboard.type('https://shop.example/r')
  await click('Preview')
  await page.getByRole('region', { name: 'Preview' }).getByRole('link', { name: 'returns' }).waitFor()
  await press('Enter')
  await expectSent(ann, ['message: 2*3*4 is **big**\n- snake_case_name\n- [returns](https://shop.example/r)'])
  const sent = page.locator('.message.me .markdown')
  await expect
    .poll(() => sent.locator('p, strong, li').allTextContents())
    .toEqual(['2*3*4 is big', 'big', 'snake_case_name', 'returns'])
  ann.chat.send('**plain**')
  await page.getByRole('log').getByText('**plain**').waitFor()
})

test('a reply is "Delivered" only once the visitor has received it', async () => {
  const bob = await open('Bob')
  const state = page.locator('.message.me .meta').last()
  await field().fill('One')
  await press('Enter')
  await state.getByText('Delivered').waitFor()
  bob.chat.stop()
  await field().fill('Two')
  await press('Enter')
  await state.getByText('Sent').waitFor()
})

test('canned replies open after Chinese text and are found by pinyin', async () => {
  await open('Cai')
  await page.keyboard.insertText('您好，、tuihuo')
  await page.getByRole('option', { name: '退货' }).waitFor()
  await press('Enter')
  await expect.poll(() => field().inputValue()).toBe('您好，七天内可退')
})

test('a variable without a value is marked, and blocks the reply', async () => {
  const dan = await open('Dan')
  await page.keyboard.type('/hi')
  await page.getByRole('option', { name: 'Hi Dan from {{visitor.city}}!' }).waitFor()
  await press('Enter')
  await page.getByText('{{visitor.city}} has no value').waitFor()
  await press('End')
  await press('Enter')
  await page.keyboard.type('Oslo')
  await press('Enter')
  await expectSent(dan, ['message: Hi Dan from Oslo!'])
})

test('the list of canned replies fits a window at 200% zoom', async () => {
  await open('Eve')
  await page.setViewportSize({ width: 683, height: 330 })
  await page.keyboard.type('/')
  const chosen = page.locator('.suggestions [aria-selected=true]')
  await chosen.waitFor()
  for (const key of ['ArrowUp', 'ArrowDown']) {
    await press(key)
    await expect.poll(async () => (await chosen.boundingBox())?.y).toBeGreaterThanOrEqual(0)
    await chosen.click({ trial: true })
  }
  await page.setViewportSize({ width: 1366, height: 768 })
})

test('a note shows whom it notifies', async () => {
  const fay = await open('Fay')
  await click('Note')
  await field().fill('请＠ALDER看看, @Samuel too')
  await page.getByText('Notifies alder').waitFor()
  await page.getByText('No teammate matches @Samuel').waitFor()
  await press('Enter')
  await expectSent(fay, ['note: 请＠ALDER看看, @Samuel too'])
  const { events } = await site.api<{ events: SessionEvent[] }>('GET', `conversations/${fay.session}/events`)
  expect(events.find(({ kind }) => kind === 'note')?.mentions).toEqual(['a2'])
  await expect.poll(() => page.locator('.mention-name').allTextContents()).toEqual(['＠ALDER'])
})

test('a personal canned reply is saved from the composer, used, renamed and deleted', async () => {
  const expectMine = (replies: string[]) =>
    expect
      .poll(
        async () => {
          const { canned } = await site.api<{ canned: CannedView[] }>('GET', 'canned')
          return canned.filter(({ mine }) => mine).map(({ shortcut, text }) => `${shortcut}: ${text}`)
        },
        { timeout: WITHIN_MS },
      )
      .toEqual(replies)
  const choose = async (name: string) => {
    await click('Save or manage canned replies')
    await page.getByRole('menuitem', { name }).click()
  }
  const saveAs = async (shortcut: string) => {
    await page.getByRole('textbox', { name: 'Shortcut' }).fill(shortcut)
    await press('Enter')
  }
  await open('Gus')
  await field().fill('See you soon')
  await choose('Save as canned reply')
  await saveAs('two words')
  await page.getByText('with no spaces').waitFor()
  await saveAs('/bye')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await field().fill('/bye')
  await page.getByRole('option', { name: 'See you soon Personal' }).waitFor()
  await field().fill('')
  await choose('Personal canned replies')
  await click('Edit /bye')
  await saveAs('再见')
  await expectMine(['再见: See you soon'])
  await click('Edit /再见')
  await click('Delete')
  await click('Confirm delete')
  await expectMine([])
  await page.getByText('Save replies that you write often').waitFor()
  await press('Escape')
})

test('the emoji picker opens after the node is gone', async () => {
  const other = await page.context().newPage()
  const loaded = other.waitForEvent('requestfinished', request => /emoji-picker.*\.js/.test(request.url()))
  await other.goto(page.url())
  await loaded
  const button = other.getByRole('button', { name: 'Emoji' })
  await button.waitFor()
  for (const each of site.cluster.nodes) site.cluster.kill(each)
  await button.click()
  await other.getByRole('button', { name: '🎉' }).click()
  await expect.poll(() => other.locator('.composer textarea').inputValue()).toBe('🎉')
})
