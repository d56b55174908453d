// Tests the site's settings in the widget of a shop on another origin, against a real node with no agent online.
import { createHmac } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { until } from './cluster.ts'
import { removeDemoBot } from './demo-bot.ts'
import { TestProxy } from './proxy.ts'
import { SmtpServer } from './smtp.ts'
import { openWidget, TestSite, WITHIN_MS, writeInWidget } from './test-site.ts'

const site = new TestSite()
const smtp = new SmtpServer()
let shop: TestProxy

beforeAll(async () => {
  await site.start(1, await smtp.start())
  site.proxy.servesDist = true
  await removeDemoBot(site.base, site.token)
  shop = await TestProxy.start()
  const body = `<!doctype html><title>Shop</title><script async src="${site.base}widget.js" data-site="demo"></script>`
  shop.pages = { '/': { body }, '/offers': { body } }
  // Create the trigger before the first visit, because the node then caches the site's triggers for a few seconds.
  await site.api('PUT', 'triggers/offers', { text: 'Can we help?', when: [{ fact: 'page', matches: ['*/offers'] }] })
})
afterEach(() => Promise.all(site.browser.contexts().map(context => context.close())))
afterAll(async () => {
  shop?.stop()
  await site.stop()
  smtp.stop()
})

/** Waits until the node returns these settings, then opens the shop. The node caches settings for a few seconds. */
async function openShop(settings: object, path = '/'): Promise<Page> {
  await expect.poll(() => site.api('GET', 'sites/demo/widget')).toMatchObject(settings)
  const context = await site.browser.newContext({ locale: 'en-US', viewport: { width: 1280, height: 800 } })
  context.setDefaultTimeout(WITHIN_MS)
  const page = await context.newPage()
  await page.goto(shop.origin + path)
  return page
}

async function sessionOf(page: Page): Promise<string> {
  const account = await until('there is a visitor', WITHIN_MS, () =>
    page.evaluate(() => Object.values(localStorage)[0]),
  )
  return JSON.parse(account).session
}

async function factsOf(page: Page): Promise<Record<string, string>> {
  const path = `conversations/${await sessionOf(page)}`
  const { facts } = await site.api<{ facts: { name: string; value: string }[] }>('GET', path)
  return Object.fromEntries(facts.map(({ name, value }) => [name, value]))
}

test('with email replies off, an away widget shows the address but promises no email', async () => {
  const page = await openShop({ available: false, bot: false, email_replies: false })
  const panel = await openWidget(page)
  await panel.getByRole('heading', { name: "We're away right now" }).waitFor()
  await panel.getByText("Leave a message and we'll reply here.").waitFor()
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, 'Anyone there?')
  await panel.getByText('Delivered').waitFor()
  await panel.getByLabel('Leave your email so we can reach you').fill('wren@mail.example')
  await panel.getByRole('button', { name: 'Save' }).click()
  await expect.poll(() => factsOf(page)).toMatchObject({ email: 'wren@mail.example' })
  await panel.getByText('Email: wren@mail.example').waitFor()
  await panel.getByRole('button', { name: 'Change', exact: true }).waitFor()
  await expect
    .poll(() => panel.getByRole('log').textContent())
    .not.toMatch(/in line|reply to|first email|Leave your email/)
  await panel.getByRole('button', { name: 'More', exact: true }).click()
  expect(await panel.getByRole('menuitem').allTextContents()).not.toContain('Email transcript')
})

test('with email on, replies and transcripts can be sent by email', async () => {
  await site.api('PUT', 'mail', { on: true, base_url: site.base })
  const page = await openShop({ email_replies: true })
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, 'Please write back')
  await panel.getByText('Delivered').waitFor()
  await panel.getByLabel('Get our reply by email').fill('kit@mail.example')
  await page.keyboard.press('Enter')
  await panel.getByText("Thanks! We'll reply to kit@mail.example.").waitFor()
  await panel.getByText('Our first email will ask you to confirm this address.').waitFor()
  const more = panel.getByRole('button', { name: 'More', exact: true })
  await more.click()
  await panel.getByRole('menuitem', { name: 'Transcript', exact: true }).waitFor()
  expect(await panel.getByRole('menuitem').allTextContents()).not.toContain('Email transcript')

  await site.api('PUT', `customers/${await sessionOf(page)}`, { email: 'kit@work.example' })
  await panel.getByRole('menuitem', { name: 'End conversation' }).click()
  const question = panel.getByRole('alertdialog', { name: 'End this conversation?' })
  await question.getByRole('button', { name: 'Cancel' }).click()
  await question.waitFor({ state: 'detached' })
  await more.click()
  await panel.getByRole('menuitem', { name: 'End conversation' }).click()
  await question.getByRole('button', { name: 'End conversation' }).click()
  await panel.getByRole('button', { name: 'New conversation' }).waitFor()
  await more.click()
  await panel.getByRole('menuitem', { name: 'Email transcript' }).click()
  await expect.poll(() => smtp.emails.map(({ to }) => to)).toContain('kit@work.example')
})

test('a visitor who signs in without an address is asked for one', async () => {
  await site.api('PUT', 'mail', { on: true, base_url: site.base })
  const { secret } = await site.api<{ secret: string }>('PUT', 'identity-keys/shop')
  const page = await openShop({ email_replies: true })
  const panel = await openWidget(page)
  const hmac = { user: 'gus', hash: createHmac('sha256', secret).update('gus').digest('hex') }
  const signedIn = page.waitForResponse(response => response.request().postData()?.includes(hmac.hash) === true)
  await page.evaluate(`$everdesk.push(['identify', ${JSON.stringify({ hmac })}])`)
  await signedIn
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, 'Where is my parcel?')
  await panel.getByText('Delivered').waitFor()
  await panel.getByLabel('Get our reply by email').fill('gus@home.example')
  await page.keyboard.press('Enter')
  await panel.getByText("Thanks! We'll reply to gus@home.example.").waitFor()
  const lines = async () => (await site.api<{ lines: object[] }>('GET', 'inbox')).lines
  await expect.poll(lines).toContainEqual(expect.objectContaining({ identified: true, email: 'gus@home.example' }))
})

test('a voice message is recorded, sent and played', async () => {
  const page = await openShop({})
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await panel.getByRole('button', { name: 'Record a voice message' }).click()
  await panel.getByRole('timer').filter({ hasNotText: '0:00' }).waitFor()
  await panel.getByRole('button', { name: 'Stop recording' }).click()
  await panel.getByRole('button', { name: /Remove Voice message/ }).waitFor()
  await panel.getByRole('button', { name: 'Send', exact: true }).click()
  await panel.getByText('Delivered').waitFor()
  const player = panel.locator('audio')
  await player.evaluate((audio: HTMLAudioElement) => audio.play())
  await expect.poll(() => player.evaluate((audio: HTMLAudioElement) => audio.currentTime)).toBeGreaterThan(0)
})

test('a visitor whose agent does not reply is asked for an address after two minutes', async () => {
  await site.api('PUT', 'mail', { on: true, base_url: site.base })
  const agent = new TestAgent([site.base], site.token)
  try {
    const page = await openShop({ available: true, email_replies: true })
    await page.clock.install()
    await page.reload()
    const panel = await openWidget(page)
    await panel.getByRole('button', { name: 'Send us a message' }).click()
    await writeInWidget(panel, 'Is my tent ready?')
    await panel.getByText('joined the conversation').waitFor()
    const field = panel.getByLabel('Get our reply by email')
    expect(await field.count()).toBe(0)
    await panel.getByRole('button', { name: 'More', exact: true }).click()
    await panel.getByRole('menuitem', { name: 'Add email address' }).click()
    await field.waitFor()
    await panel.getByRole('button', { name: 'Cancel' }).click()
    await field.waitFor({ state: 'detached' })
    // The widget starts its timer after it has rendered.
    await until('the widget asks for an address', WITHIN_MS, async () => {
      await page.clock.fastForward('02:00')
      return (await field.count()) > 0
    })
    await field.fill('ivy@home.example')
    await field.press('Enter')
    const thanks = panel.getByText("Thanks! We'll reply to ivy@home.example.")
    await thanks.waitFor()
    await expect.poll(() => factsOf(page)).toMatchObject({ email: 'ivy@home.example' })
    await agent.post('events', { text: 'It is ready.' }, await sessionOf(page))
    await thanks.waitFor({ state: 'hidden' })
  } finally {
    agent.stop()
  }
})

test('the listed teams can be chosen while an agent is online', async () => {
  const teams = ['t8', 't9']
  for (const [at, name] of ['Sales', 'Returns'].entries()) await site.api('PUT', `teams/${teams[at]}`, { name })
  await site.api('PUT', 'appearance', { teams })
  const agent = new TestAgent([site.base], site.token)
  try {
    const page = await openShop({ available: true, choose_team: true })
    const panel = await openWidget(page)
    await panel.getByRole('heading', { name: "We're online" }).waitFor()
    await panel.getByRole('button', { name: 'Send us a message' }).click()
    await panel.getByRole('radio', { name: 'Returns' }).check()
    await writeInWidget(panel, 'For Returns')
    await expect
      .poll(async () => (await site.api<{ lines: object[] }>('GET', `inbox?team=${teams[1]}`)).lines)
      .toHaveLength(1)
  } finally {
    agent.stop()
  }
})

test("the bubble, logo, branding and form follow the site's appearance", async () => {
  const options = [{ value: 'returns', label: { en: 'A return' } }, { value: 'Other' }]
  const fields = [
    { name: 'topic', required: true, type: 'select', label: { en: 'Reason' }, options },
    { name: 'address', type: 'textarea' },
  ]
  const appearance = { color: '#ff8800', label: { en: 'Ask us' }, offset_x: 40, offset_y: 90, hide_branding: true }
  await site.api('PUT', 'appearance', { ...appearance, fields, teams: [] })
  const logo = await (await site.open('/')).screenshot({ clip: { x: 0, y: 0, width: 96, height: 32 } })
  const headers = { Authorization: `Bearer ${site.token}` }
  await fetch(`${site.base}v1/appearance/logo`, { method: 'PUT', headers, body: new Uint8Array(logo) })

  const page = await openShop({ appearance: { ...appearance, logo: expect.any(String) } })
  const first = await page.getByRole('button', { name: 'Ask us' }).evaluate(bubble => {
    const { right, bottom } = bubble.getBoundingClientRect()
    return [getComputedStyle(bubble).backgroundColor, innerWidth - right, innerHeight - bottom]
  })
  expect(first).toEqual(['rgb(255, 136, 0)', 40, 90])
  const panel = await openWidget(page)
  await expect.poll(() => panel.locator('.logo').evaluate((image: HTMLImageElement) => image.naturalWidth)).toBe(96)
  expect(await panel.getByText('Everdesk').count()).toBe(0)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await panel.getByLabel('Reason').selectOption('A return')
  await panel.getByLabel(/^Address/).fill('1 Main St\nLeeds')
  await panel.getByLabel('Message', { exact: true }).fill('With a form')
  await panel.getByRole('button', { name: /Start chat|Send message/ }).click()
  await expect.poll(() => factsOf(page)).toMatchObject({ topic: 'returns', address: '1 Main St Leeds' })
})

test('a trigger reaches a new visitor with the plain snippet, and stores nothing', async () => {
  const page = await openShop({ triggers: true }, '/offers')
  await page.frameLocator('iframe').getByRole('button', { name: 'Can we help?' }).waitFor()
  expect(await page.evaluate(() => localStorage.length + sessionStorage.length)).toBe(0)
})
