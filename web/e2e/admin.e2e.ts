// An owner sets up a site on a real node, and a new teammate signs in.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openAdminPage, openPage } from './browser.ts'
import { Cluster, PASSWORD, until } from './cluster.ts'

let browser: Browser
let cluster: Cluster
let token: string
let base: string
let page: Page
let errors: string[]

beforeAll(async () => {
  cluster = await Cluster.start(1)
  token = await cluster.agent('fern', 'owner')
  base = `http://127.0.0.1:${cluster.nodes[0]?.port}/`
  browser = await launch()
  ;({ page, errors } = await openPage(await browser.newContext({ locale: 'en-GB', acceptDownloads: true })))
  await page.goto(`${base}admin/`)
  await page.getByLabel('Site').fill('demo')
  await page.getByLabel('Username').fill('fern')
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'Chat widget' }).waitFor()
})

afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
})

const get = async (path: string) =>
  (await fetch(`${base}v1/${path}`, { headers: { Authorization: `Bearer ${token}` } })).json()
const open = (name: string, tab?: string) => openAdminPage(page, name, tab)
const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true })
const dialog = () => page.getByRole('dialog').last()
const waitForSave = () => until('the dialog closes', 10_000, async () => (await page.getByRole('dialog').count()) === 0)

test('visitors see the appearance once it is published', async () => {
  await page.getByLabel('Name', { exact: true }).fill('Pinemoss')
  await page.getByLabel('Custom color').fill('#a8431f')
  await page.getByLabel('Greeting').fill('Hello from the preview')
  await page.frameLocator('iframe').getByText('Hello from the preview').waitFor()
  expect(await get('appearance')).toEqual({})
  await page.getByLabel('Privacy policy URL').fill('www.shop.example')
  await button('Publish').click()
  await page.getByText('Enter a full URL').waitFor()
  await page.getByLabel('Privacy policy URL').fill('https://shop.example/privacy')
  await button('Publish').click()
  await page.getByText('Saved').waitFor()
  await expect.poll(() => get('appearance')).toMatchObject({ name: 'Pinemoss', color: '#a8431f' })
})

test('leaving with unsaved changes asks first, also for another tab', async () => {
  await page.getByLabel('Greeting').fill('Not published')
  await page.getByRole('link', { name: 'Install', exact: true }).click()
  await button('Keep editing').click()
  await expect.poll(() => page.getByLabel('Greeting').inputValue()).toBe('Not published')
  await open('Teammates')
  await button('Discard changes').click()
  await page.getByRole('heading', { name: 'Teammates' }).waitFor()
})

test('an invited teammate sets a password and reaches the console', async () => {
  await open('Teams')
  await button('New team').click()
  await dialog().getByLabel('Name').fill('Returns')
  await dialog().getByLabel('fern').check()
  await button('Save').click()
  await waitForSave()
  await open('Teammates')
  await button('Invite teammate').click()
  await dialog().getByLabel('Username').fill('clover')
  await dialog().getByLabel('Display name').fill('Clover Reed')
  await dialog().getByLabel('Returns').check()
  await button('Create invite link').click()
  const link = await dialog().locator('pre').innerText()
  await button('Done').click()
  await page.getByRole('row').filter({ hasText: 'clover' }).getByText('Invited').waitFor()
  const { page: teammatePage } = await openPage(await browser.newContext({ locale: 'en-GB' }))
  await teammatePage.goto(link)
  await teammatePage.getByLabel('Password').fill(PASSWORD)
  await teammatePage.keyboard.press('Enter')
  await teammatePage.getByText("You're all caught up").waitFor()
  await teammatePage.goto(`${base}admin/`)
  await teammatePage.getByRole('heading', { name: "You don't have access to admin settings" }).waitFor()
  await teammatePage.context().close()
  await expect.poll(() => get('agents/a2/profile')).toMatchObject({ name: 'Clover Reed' })
  const [{ team, shares }] = (await get('desk')).teams
  expect(shares).toBe(false)
  await expect
    .poll(async () => (await get('desk')).seats)
    .toContainEqual(expect.objectContaining({ agent: 'a2', teams: [team], capacity: 6 }))
})

test('rules can be reordered, and a concurrent change is not overwritten', async () => {
  await open('Rules', 'Routing')
  for (const language of ['zh', 'de']) {
    await button('New rule').click()
    await dialog().getByLabel('Field', { exact: true }).selectOption('Language')
    await dialog().getByLabel('Operator').selectOption('is')
    await dialog().getByLabel('Value', { exact: true }).fill(language)
    await dialog().getByLabel('Assign to').selectOption('Returns')
    await dialog().getByRole('button', { name: 'Save' }).click()
    await waitForSave()
  }
  const languages = async () =>
    (await get('rules')).routes.map((route: { when: { is: string[] }[] }) => route.when[0]?.is[0])
  // The page reloads the rules after each change. That must finish before the concurrent change below.
  const reloaded = page.waitForResponse(
    response => response.url().endsWith('/v1/rules') && response.request().method() === 'GET',
  )
  await button(/move rule 2/).press('Alt+ArrowUp')
  await reloaded
  await until('the rules are reordered', 10_000, async () => (await languages()).join() === 'de,zh')
  await fetch(`${base}v1/rules`, {
    method: 'PUT',
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
    body: JSON.stringify({ sticky_s: 3600 }),
  })
  await page.getByLabel('Timeout for disconnected agents').selectOption('10 minutes')
  await button('Load latest version').click()
  await until('the new version is loaded', 10_000, async () => {
    return (await page.getByLabel('Keep the same agent for visitors who return within').inputValue()) === '3600'
  })
})

test('the routing test shows which rule and team match', async () => {
  await open('Rules', 'Routing')
  await page.getByLabel('Language', { exact: true }).fill('de')
  await button('Run test').click()
  await page.getByText('Rule 1 matches.').waitFor()
  await page.getByText(/^Returns: /).waitFor()
  await page.getByLabel('Language', { exact: true }).fill('fr')
  await button('Run test').click()
  await page.getByText('No rules match.').waitFor()
})

test('business hours can be set', async () => {
  await open('SLA', 'Business hours')
  await button('Set business hours').click()
  await dialog().getByLabel('Time zone').fill('Asia/Shanghai')
  await dialog().getByRole('button', { name: 'Save' }).click()
  await page.getByText('Mon to Fri').waitFor()
  await expect.poll(async () => (await get('rules')).hours).toMatchObject({ zone: 'Asia/Shanghai' })
})

test('canned replies can be imported from a spreadsheet', async () => {
  await open('Replies and macros')
  await button('Import').click()
  const text = 'Replies\r\nText;Shortcut\r\n"Schöne Grüße; bis bald";hi\r\n;;\r\nNo shortcut;\r\n'
  const file = { name: 'replies.csv', mimeType: 'text/csv', buffer: Buffer.from(text, 'latin1') }
  await dialog().locator('input[type=file]').setInputFiles(file)
  await dialog().getByText("This file isn't encoded as UTF-8.").waitFor()
  await dialog().getByLabel('Encoding').selectOption('windows-1252')
  await dialog().getByText('The shortcut is missing.').waitFor()
  await button('Import 1').click()
  await dialog().getByText('1 imported').waitFor()
  await button('Done').click()
  await expect
    .poll(async () => (await get('canned')).canned)
    .toMatchObject([{ shortcut: 'hi', text: 'Schöne Grüße; bis bald', team: null }])
})

test('triggers, macros, labels and attributes can be created', async () => {
  await open('Rules', 'Proactive messages')
  await button('New trigger').click()
  await dialog().getByLabel('Name', { exact: true }).fill('Shoes')
  await dialog().getByLabel('Message').fill('Which size?')
  await button('Add condition').click()
  await dialog().getByLabel('Operator').selectOption('matches')
  await dialog().getByLabel('Value', { exact: true }).fill('*/shoes')
  await button('Save').click()
  await waitForSave()
  await open('Replies and macros', 'Macros')
  await button('New macro').click()
  await dialog().getByLabel('Name', { exact: true }).fill('solved')
  await dialog().getByRole('textbox', { name: 'Reply' }).fill('Goodbye!')
  await button('Save').click()
  await waitForSave()
  await open('Fields and labels', 'Labels')
  await button('New label').click()
  await dialog().getByLabel('Name', { exact: true }).fill('refund')
  await button('Save').click()
  await waitForSave()
  await open('Fields and labels', 'Customer')
  await button('New field').click()
  await dialog().getByLabel('Name', { exact: true }).fill('plan')
  await button('Save').click()
  await waitForSave()
  await expect
    .poll(async () => (await get('triggers')).triggers)
    .toMatchObject([{ name: 'Shoes', when: [{ fact: 'page', matches: ['*/shoes'] }] }])
  await expect
    .poll(async () => (await get('macros')).macros)
    .toEqual([{ name: 'solved', actions: [{ say: 'Goodbye!' }] }])
  await expect.poll(async () => (await get('labels')).labels).toMatchObject([{ label: 'refund' }])
  await expect
    .poll(async () => (await get('attributes')).attributes)
    .toMatchObject([{ name: 'plan', whose: 'visitor' }])
})

test('editing a macro keeps its transfer to an agent', async () => {
  const transfer = { transfer: { agent: (await get('me')).agent.agent } }
  await fetch(`${base}v1/macros/escalate`, {
    method: 'PUT',
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
    body: JSON.stringify({ actions: [{ say: 'One moment' }, transfer] }),
  })
  await page.goto(`${base}admin/#macros`)
  await page.reload()
  await button('Edit escalate').click()
  await dialog().getByRole('textbox', { name: 'Reply' }).fill('One moment, please')
  await button('Save').click()
  await waitForSave()
  const actions = [{ say: 'One moment, please' }, transfer]
  await expect.poll(async () => (await get('macros')).macros).toContainEqual({ name: 'escalate', actions })
})

test('keys are shown once, and can be revoked', async () => {
  await open('API')
  await button('New key').click()
  await dialog().getByLabel('Name', { exact: true }).fill('crm')
  await button('Create').click()
  expect(await dialog().locator('[type=checkbox]:invalid').count()).toBeGreaterThan(0)
  await dialog().getByLabel('desk:read').check()
  await button('Create').click()
  const key = await dialog().locator('pre').innerText()
  const requestWithKey = () => fetch(`${base}v1/desk`, { headers: { Authorization: `Bearer ${key}` } })
  expect((await requestWithKey()).status).toBe(200)
  await button('Done').click()
  await button('Revoke crm').click()
  await button('Revoke').last().click()
  await until('the key is refused', 10_000, async () => (await requestWithKey()).status === 401)
})

test('the search leads an import of customers to the console', async () => {
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox', { name: 'Search settings' }).fill('import customers')
  await expect.poll(() => dialog().getByRole('option').first().textContent()).toContain('Import customers')
  await page.keyboard.press('Escape')
  await dialog().waitFor({ state: 'detached' })
})

test('the search opens a page by keyword, and sign-in durations keep other settings', async () => {
  const before = await get('settings')
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox', { name: 'Search settings' }).fill('2FA')
  await page.getByRole('option', { name: 'Sign-in' }).first().click()
  await page.locator('section', { hasText: 'Sign-in duration' }).getByRole('button', { name: 'Edit' }).click()
  await dialog().getByLabel('Sign out inactive teammates').fill('9')
  await dialog().getByRole('button', { name: 'Save' }).click()
  await expect.poll(() => get('settings')).toEqual({ ...(before as object), login_idle_days: 9 })
  await dialog().waitFor({ state: 'detached' })
})

test('all other pages load without errors', async () => {
  for (const name of ['Email', 'Messaging apps', 'Audit log', 'Data', 'Blocklist', 'Reports']) {
    await open(name)
    await page.getByRole('heading', { level: 1, name, exact: true }).waitFor()
    await until(`${name} is loaded`, 10_000, async () => (await page.locator('.skeleton').count()) === 0)
    expect(await page.getByRole('alert').allInnerTexts(), name).toEqual(expect.not.arrayContaining([/./]))
  }
  // The only expected console error is the 412 from the conflicting change to the rules.
  expect(errors.filter(error => !error.includes('412'))).toEqual([])
})
