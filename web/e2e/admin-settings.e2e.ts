// Tests the effect of admin settings: the widget's appearance, the chat link, email invitations and report exports.

import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { encode } from 'uqr'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openAdminPage } from './browser.ts'
import { avoidMidnight, PASSWORD, until } from './cluster.ts'
import { SmtpServer, textOf } from './smtp.ts'
import { openWidget, saveDialog, TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
const smtp = new SmtpServer()
let admin: Page

beforeAll(async () => {
  await site.start(1, await smtp.start())
  admin = await site.logIn('/desk/admin/')
})
afterAll(async () => {
  await site.stop()
  smtp?.stop()
})

const follow = (name: string, tab?: string) => openAdminPage(admin, name, tab)
const click = (name: string) => admin.getByRole('button', { name, exact: true }).click()
const field = (name: string) => admin.getByLabel(name, { exact: true })

async function download(start: () => Promise<void>): Promise<Buffer> {
  const [file] = await Promise.all([admin.waitForEvent('download'), start()])
  return readFileSync(await file.path())
}

test('logo, bubble, branding and a German greeting reach the preview and the widget', async () => {
  const logo = await admin.screenshot({ clip: { x: 0, y: 0, width: 120, height: 40 } })
  await admin.locator('input[type=file]').setInputFiles({ name: 'logo.png', mimeType: 'image/png', buffer: logo })
  await field('Label (English)').fill('Ask us')
  await click('Left')
  await field('Bottom spacing (px)').fill('900')
  await click('Publish')
  await admin.getByText('Enter a whole number from 0 to 500.').waitFor()
  await field('Bottom spacing (px)').fill('90')
  await admin.getByRole('switch', { name: 'Show “Everdesk” in the widget' }).click()
  await field('Language').selectOption('de')
  await field('Greeting').fill('Hallo aus dem Wald')
  const preview = admin.frameLocator('iframe')
  await preview.getByText('Hallo aus dem Wald').waitFor()
  await preview.locator('img[src^="blob:"]').waitFor()
  await click('Publish')
  await admin.getByText('Saved').waitFor()

  await expect.poll(() => site.api('GET', 'sites/demo/widget')).toMatchObject({ appearance: { corner: 'left' } })
  const shop = await site.open('/')
  const bubble = shop.getByRole('button').filter({ hasText: 'Ask us' })
  await expect
    .poll(() => bubble.evaluate(button => [getComputedStyle(button).left, getComputedStyle(button).bottom]))
    .toEqual(['20px', '90px'])
  await bubble.click()
  const chat = shop.frameLocator('iframe')
  await expect
    .poll(() => chat.locator('img[src*="/logo/"]').evaluate((image: HTMLImageElement) => image.naturalWidth))
    .toBe(120)
  expect(await chat.getByText('Everdesk', { exact: true }).count()).toBe(0)
})

test('the chat link opens the chat, and the QR code contains it', async () => {
  await follow('Chat widget', 'Chat link')
  await admin.getByRole('heading', { name: 'QR code' }).waitFor()
  await field('Language').selectOption('de')
  const link = await admin.locator('pre').innerText()
  await (await site.open(link.replace(site.proxy.origin, ''))).getByText('Hallo aus dem Wald').waitFor()

  const { size, data } = encode(link, { ecc: 'M', border: 4 })
  const png = await download(() => click('Download PNG'))
  const modules = await admin.evaluate(
    async ([bytes, size]) => {
      const context = new OffscreenCanvas(size, size).getContext('2d')
      const scale = { resizeWidth: size, resizeHeight: size, resizeQuality: 'pixelated' } as const
      context?.drawImage(await createImageBitmap(new Blob([Uint8Array.from(bytes)]), scale), 0, 0)
      return [...(context?.getImageData(0, 0, size, size).data ?? [])]
        .filter((_, at) => at % 4 === 0)
        .map(red => red < 128)
    },
    [[...png], size] as const,
  )
  expect(modules).toEqual(data.flat())
})

test('a teammate joins through an emailed invitation', async () => {
  await follow('Email')
  await admin.getByText('Built-in account', { exact: true }).waitFor()
  await admin.getByText('chat@shop.example').waitFor()
  // The test's proxy serves Everdesk below a path.
  await admin.getByText('Advanced').click()
  await field('Everdesk URL').fill('')
  await field('Everdesk URL').fill(site.base)
  await click('Save')
  await admin.getByText('Saved').waitFor()
  await follow('Teammates')
  await click('Invite teammate')
  await field('Username').fill('clover')
  await field('Email address').fill('clover@shop.example')
  await click('Send invitation')
  await admin.getByText('was sent to clover@shop.example').waitFor()
  const [link = ''] = /\/desk\/console\/(\?site=demo)?#invite\.[\w.-]+/.exec(textOf(smtp.emails[0]?.data ?? '')) ?? []
  const teammatePage = await site.open(link)
  await teammatePage.getByLabel('Password').fill(PASSWORD)
  await teammatePage.keyboard.press('Enter')
  await teammatePage.getByText("You're all caught up").waitFor()

  await click('More actions for clover')
  await admin.getByRole('menuitem', { name: 'Email a password link' }).click()
  await until('the second email arrives', WITHIN_MS, () => smtp.emails.length === 2)
})

test("exports contain the page's figures and the conversations", async () => {
  await avoidMidnight()
  for (const name of ['Omar', '李静']) await site.customer(name)
  await follow('Reports')
  await field('Date range').selectOption('Today')
  await admin.getByText('Conversations per hour').first().waitFor()
  await expect.poll(() => admin.locator('.kpi dd').first().innerText()).toBe('2')
  const exported = async (name: string) => {
    await click('Export CSV')
    return (await download(() => admin.getByRole('menuitem', { name }).click())).toString()
  }
  const report = (await exported('By hour'))
    .trimEnd()
    .split('\r\n')
    .map(line => line.split(','))
  expect(report[0]?.[0]).toMatch(/^\ufeff/)
  expect(report.at(-1)?.[report[0]?.indexOf('New conversations') ?? -1]).toBe('2')
  expect(await exported('List of conversations')).toMatch(/李静.*\r\n.*Omar|Omar.*\r\n.*李静/)

  await click('By channel')
  await admin.getByRole('row', { name: /^Website 2 / }).waitFor()
  await field('Date range').selectOption('Custom range')
  await field('From').fill('2020-01-01')
  await admin.getByText('Choose a range of 1 to 399 days').waitFor()
})

test("a switch hides the team's pictures in the widget", async () => {
  await site.api('PUT', 'me/profile', { name: 'Olga' })
  const countAvatarGroups = async (settings: object) => {
    await expect.poll(() => site.api('GET', 'sites/demo/widget')).toMatchObject(settings)
    const panel = await openWidget(await site.open('/'))
    await panel.locator('.start-card').waitFor()
    return panel.locator('.avatars').count()
  }
  expect(await countAvatarGroups({ agents: [{ name: 'Olga' }] })).toBe(1)
  await follow('Chat widget')
  await admin.getByRole('switch', { name: 'Show your teammates before a chat starts' }).click()
  await click('Publish')
  expect(await countAvatarGroups({ appearance: { hide_agents: true } })).toBe(0)
})

test('a figure opens its conversations, in a dialog that a drag past its edge does not close', async () => {
  await site.customer('Nadia')
  await admin.goto(admin.url().replace(/#.*/, '#reports'))
  await admin.reload()
  const figure = admin.locator('.kpi .figure').first()
  const count = Number(await figure.innerText())
  await figure.click()
  const dialog = admin.getByRole('dialog')
  expect(await dialog.getByRole('link', { name: 'Nadia' }).getAttribute('href')).toMatch(/console\/#all\/[0-9a-f]{32}$/)
  expect(await dialog.getByRole('listitem').count()).toBe(count)
  await dialog.locator('.description').hover()
  await admin.mouse.down()
  await admin.mouse.move(2, 2)
  await admin.mouse.up()
  expect(await dialog.isVisible()).toBe(true)
  await admin.mouse.click(2, 2)
  await dialog.waitFor({ state: 'hidden' })
})

test('the audit log describes changes with names, and filters them', async () => {
  await site.api('PUT', 'teams/t7', { name: 'Returns' })
  await site.api('POST', 'agents', { name: 'leaver', role: 'agent' })
  const { agents } = await site.api<{ agents: { agent: string; name: string }[] }>('GET', 'agents')
  await site.api('DELETE', `agents/${agents.find(({ name }) => name === 'leaver')?.agent}`)
  await admin.goto(admin.url().replace(/#.*/, '#audit'))
  await admin.reload()
  await admin.getByText('removed the teammate “leaver”').waitFor()
  const sentence = admin.getByText('saved the team “Returns”')
  await sentence.waitFor()
  await field('Topic').selectOption('Developers')
  await sentence.waitFor({ state: 'hidden' })
})

test('a rule made from an example runs, the console names it, and its preview lists the match', async () => {
  await admin.goto(admin.url().replace(/#.*/, '#automations'))
  await click('Use the example “Label refund requests”')
  await saveDialog(admin)
  await admin.getByRole('switch', { name: 'Run Label refund requests' }).waitFor()
  const { chat, session } = await site.customer('Rosa')
  chat.send('I want a refund')
  const page = await site.logIn()
  await page.goto(`${site.base}console/#all/${session}`)
  await page.getByText('The rule “Label refund requests” ran').first().waitFor()
  await click('Edit Label refund requests')
  await click('Preview matches')
  await admin.getByRole('dialog').locator(`a[href$="${session}"]`).waitFor()
  await click('Cancel')
})

test("the console's sidebar opens the reports, and a page whose code fails to load says so", async () => {
  const page = await site.logIn()
  await page.getByRole('link', { name: 'Reports', exact: true }).click()
  await page.getByRole('heading', { level: 1, name: 'Reports' }).waitFor()
  await page.route('**/assets/*.js', route => route.abort())
  await openAdminPage(page, 'Data', 'Import')
  await page.getByText("Couldn't load this page").waitFor()
  await page.unrouteAll()
  await page.reload()
  await page.getByRole('heading', { name: 'Import from Chatwoot' }).waitFor()
})

test('a trigger is saved from an example', async () => {
  await follow('Rules', 'Proactive messages')
  await admin.getByRole('button', { name: 'Checkout help' }).click()
  await saveDialog(admin)
  expect(await site.api('GET', 'triggers')).toMatchObject({
    triggers: [{ name: 'Checkout help', when: [{ matches: ['*/checkout*'] }, { at_least: 60 }, { fact: 'online' }] }],
  })
})

test("WeChat's verification file is served, and an app's origin is allowed", async () => {
  const content = '0123456789abcdef0123456789abcdef'
  const upload = (name: string) =>
    admin
      .locator('input[type=file]')
      .setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(`${content}\n`) })
  const served = () => fetch(`${site.base}a1B2c3D4e5.txt`)
  await follow('Chat widget', 'Chat link')
  await admin.getByRole('button', { name: 'Upload verification file' }).waitFor()
  await upload('robots.txt')
  await admin.getByText('Choose the .txt file from WeChat').waitFor()
  await upload('a1B2c3D4e5.txt')
  await admin.getByRole('link', { name: 'a1B2c3D4e5.txt' }).waitFor()
  expect(await (await served()).text()).toBe(content)
  await click('Remove a1B2c3D4e5.txt')
  await admin.getByRole('alertdialog').or(admin.getByRole('dialog')).getByRole('button', { name: 'Remove' }).click()
  await expect.poll(async () => (await served()).status).toBe(404)

  await follow('Chat widget', 'Install')
  await field('Allowed origins').fill('capacitor://localhost\nionic://localhost')
  await click('Save')
  await expect
    .poll(() => site.api('GET', 'appearance'))
    .toMatchObject({ origins: ['capacitor://localhost', 'ionic://localhost'] })
})
