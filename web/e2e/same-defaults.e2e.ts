// A site, mailbox, agent, webhook and retention period get the same settings from the pages, the API and the command
// line. The command line has no commands for mailboxes and retention.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openAdminPage } from './browser.ts'
import { Cluster, PASSWORD, until } from './cluster.ts'
import { saveDialog, WITHIN_MS } from './test-site.ts'

type Json = Record<string, unknown>
/** Calls a site's API as its owner. */
type Api = <T = Json>(method: string, path: string, body?: unknown) => Promise<T>

const FLAGS = ['--webhook-allow', '127.0.0.1/32']
const HOOK = 'http://127.0.0.1:9/hook'

let browser: Browser
// A cluster has one setup link, so the page and the API each need their own.
let pageCluster: Cluster
let apiCluster: Cluster
let admin: Page
let byPage: Api
let byApi: Api
let byCommand: Api

beforeAll(async () => {
  pageCluster = await Cluster.start(1, FLAGS)
  apiCluster = await Cluster.start(1, FLAGS)
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  await pageCluster?.stop()
  await apiCluster?.stop()
})

function apiOf(cluster: Cluster, token = ''): Api {
  return async (method, path, body) => {
    const response = await fetch(`http://127.0.0.1:${cluster.nodes[0]?.port}/v1/${path}`, {
      method,
      headers: { 'Content-Type': 'application/json', ...(token && { Authorization: `Bearer ${token}` }) },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    })
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`)
    return response.json()
  }
}

async function signIn(cluster: Cluster, site: string): Promise<Api> {
  const login = { site, name: 'fern', password: PASSWORD }
  return apiOf(cluster, (await apiOf(cluster)<{ token: string }>('POST', 'agents/login', login)).token)
}

function setupLink(cluster: Cluster): Promise<string> {
  const file = join(cluster.nodes[0]?.data ?? '', 'setup-link')
  return until('the setup link exists', WITHIN_MS, () => (existsSync(file) ? readFileSync(file, 'utf8').trim() : null))
}

/** Checks that `read` returns the same from each API, and returns that. */
async function same<T>(apis: readonly Api[], read: (api: Api) => Promise<T>): Promise<T> {
  const [first, ...others] = await Promise.all(apis.map(read))
  for (const other of others) expect(other).toEqual(first)
  return first as T
}

/** An owner's sign-in fills `base_url` with the address that they used, which differs between the clusters. */
const mailSettings = async (api: Api) => ({ ...(await api('GET', 'mail')), base_url: undefined })

const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const field = (name: string) => admin.getByRole('dialog').getByLabel(name, { exact: true })

async function closeDialog() {
  await admin.reload()
  await admin.getByRole('navigation').first().waitFor()
}

test('a site', async () => {
  const context = await browser.newContext({ locale: 'en-US', viewport: { width: 1366, height: 768 } })
  context.setDefaultTimeout(WITHIN_MS)
  admin = await context.newPage()
  await admin.goto(await setupLink(pageCluster))
  await admin.getByLabel('Site name').fill('tents')
  await admin.getByLabel('Display name').fill('Fern')
  await admin.getByLabel('Username').fill('fern')
  await admin.getByLabel('Password').fill(PASSWORD)
  await click('Create site')
  await click('Skip setup')
  byPage = await signIn(pageCluster, 'tents')

  const link = await setupLink(apiCluster)
  await apiOf(apiCluster)('POST', 'setup', { link, site: 'tents', name: 'fern', password: PASSWORD })
  byApi = await signIn(apiCluster, 'tents')

  apiCluster.admin('sites', 'add', '--name', 'huts')
  byCommand = apiOf(apiCluster, await apiCluster.agent('fern', 'owner', 'huts'))

  for (const path of ['settings', 'rules', 'sla', 'appearance', 'sign-in'])
    await same([byPage, byApi, byCommand], api => api('GET', path))
  expect(await same([byPage, byApi, byCommand], mailSettings)).toMatchObject({ on: true, can_send: false })
})

test('an agent', async () => {
  await openAdminPage(admin, 'Teammates')
  await click('Invite teammate')
  await field('Username').fill('ben')
  await click('Create invite link')
  await admin.getByText('#invite.').waitFor()
  await closeDialog()
  await byApi('POST', 'agents', { name: 'ben' })
  await apiCluster.agent('ben', 'agent', 'huts')

  const agent = await same([byPage, byApi, byCommand], async api => {
    const { agents } = await api<{ agents: Json[] }>('GET', 'agents')
    return { role: agents.find(({ name }) => name === 'ben')?.role, seat: await api('PUT', 'seats/ben', {}) }
  })
  expect(agent).toMatchObject({ role: 'agent', seat: { capacity: 6 } })
})

test('a webhook', async () => {
  await openAdminPage(admin, 'Webhooks')
  await click('New webhook')
  await admin.getByRole('textbox', { name: 'Name' }).fill('crm')
  await admin.getByLabel('Endpoint URL').fill(HOOK)
  await click('Save')
  await admin.getByRole('dialog', { name: 'Signing secret' }).waitFor()
  await closeDialog()
  await byApi('PUT', 'webhooks/crm', { url: HOOK })
  apiCluster.admin('webhooks', 'set', 'huts', 'crm', '--url', HOOK)

  const { kinds } = await same([byPage, byApi, byCommand], async api => {
    const { webhooks } = await api<{ webhooks: Json[] }>('GET', 'webhooks')
    return { ...webhooks[0], webhook: undefined } as Json
  })
  expect(kinds).toContain('message')
  expect(kinds).not.toContain('note')
})

test('a retention period', async () => {
  await openAdminPage(admin, 'Data')
  await admin.getByLabel('Erase conversations after (days)').fill('90')
  await click('Save')
  await saveDialog(admin)
  await admin.getByText('Saved').waitFor()
  await byApi('PUT', 'settings', { retention_days: 90 })

  const settings = await same([byPage, byApi], api => api('GET', 'settings'))
  expect(settings).toMatchObject({ retention_days: 90, expire_form_answers: true })
})

test('a mailbox', async () => {
  const address = 'help@tents.example'
  await openAdminPage(admin, 'Email')
  await click('Connect a mailbox')
  await field('Name').fill('support')
  await field('Provider').selectOption('other')
  await field('Email address').fill(address)
  await field('IMAP server').fill('')
  await field('SMTP server').fill('')
  await click('Save')
  await admin.getByRole('button', { name: 'Done' }).waitFor()
  await byApi('PUT', 'channel-accounts/support', { platform: 'email', fields: { address } })

  const { accounts } = await same([byPage, byApi], api => api<{ accounts: Json[] }>('GET', 'channel-accounts'))
  expect(accounts).toMatchObject([{ fields: { folders: 'on', quoting: 'on', acknowledgment: 'on' } }])
  await same([byPage, byApi], mailSettings)
})
