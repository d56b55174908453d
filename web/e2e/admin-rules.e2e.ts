// Tests the rule form's pickers and warnings.
import { execFileSync } from 'node:child_process'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openAdminPage } from './browser.ts'
import { saveDialog, TestSite } from './test-site.ts'

const site = new TestSite()
let admin: Page

/** Reads the data in an export. Python's ZIP reader shares no code with the node's writer. */
function readExport(path: string): string {
  const script = 'import sys, zipfile; sys.stdout.buffer.write(zipfile.ZipFile(sys.argv[1]).read("export.json"))'
  return execFileSync('python3', ['-c', script, path], { encoding: 'utf8' })
}

beforeAll(async () => {
  await site.start(1)
  const fields = { address: 'help@shop.example', smtp_server: 'smtp.shop.example', password: 'secret' }
  await site.api('PUT', 'channel-accounts/care', { platform: 'email', display_name: 'Customer care', fields })
  admin = await site.logIn('/desk/admin/#channels')
})
afterAll(() => site.stop())

const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const field = (name: string) => admin.getByRole('dialog').getByLabel(name, { exact: true }).last()

test('a supervisor picks words, a mailbox, channels, hours, a variable and a teammate', async () => {
  await site.cluster.agent('sorrel', 'supervisor')
  const owner = admin
  admin = await site.logIn('/desk/admin/#automations', 'sorrel')
  await click('New rule')
  await field('Name').fill('Billing')
  await click('Add condition')
  await field('Value').fill('invoice, cancel')
  await admin.getByText('matches only the whole text').waitFor()
  await field('Value').fill('invoice ')
  await click('Or another value')
  await field('Value 2').fill('cancel')
  await click('Add condition')
  await field('Field').selectOption('Mailbox or account')
  await field('Value').selectOption('Customer care')
  await click('Add condition')
  await field('Field').selectOption('Channel')
  await field('Operator').selectOption('is not')
  await field('Value').selectOption('Telegram')
  await click('Or another value')
  await field('Value 2').selectOption('WeChat')
  await click('Add condition')
  await field('Field').selectOption('Time')
  await field('Value').selectOption('Outside business hours')
  await admin.getByText('The site has no business hours').waitFor()
  await field('Step').selectOption('Reply')
  await field('Reply').fill('Ticket #')
  await click('Insert variable')
  await admin.getByRole('menuitem', { name: 'Ticket number' }).click()
  await click('Add step')
  await field('Step').selectOption('Transfer')
  await field('Assign to').selectOption('fern')
  await saveDialog(admin)
  const when = [
    { fact: 'text', contains_any: ['invoice', 'cancel'] },
    { fact: 'mailbox', is: ['care'] },
    { fact: 'channel', is_not: ['telegram', 'wechat'] },
    { fact: 'business_hours', open: false },
  ]
  const actions = [{ say: 'Ticket #{{ticket.number}}' }, { transfer: { agent: 'a1' } }]
  expect(await site.api('GET', 'automations')).toMatchObject({ automations: [{ when, actions }] })
  await admin.context().close()
  admin = owner
})

test("a removed team's rule has a warning, and does not pass to the next new team", async () => {
  await site.api('PUT', 'teams/t1', { name: 'Refunds' })
  await site.api('PUT', 'automations/Refunds', { trigger: 'labeled', actions: [{ transfer: { team: 't1' } }] })
  await site.api('DELETE', 'teams/t1')
  await openAdminPage(admin, 'Teams')
  await click('New team')
  await field('Name').fill('Sales')
  await saveDialog(admin)
  await openAdminPage(admin, 'Rules')
  await admin.getByRole('listitem').filter({ hasText: 'Removed team' }).getByText('Has warnings').waitFor()
})

test("the console's export has private notes only on request", async () => {
  const { session } = await site.customer('Ruth')
  await site.api('POST', `conversations/${session}/events`, { note: { text: 'Pays late' } })
  const page = await site.logIn(`/desk/console/#customers/${session}`)
  const exported = async (hasNotes: boolean) => {
    await page.getByRole('button', { name: 'Export data' }).click()
    const dialog = page.getByRole('dialog')
    if (hasNotes) await dialog.getByLabel('Include private notes').check()
    const download = page.waitForEvent('download')
    await dialog.getByRole('button', { name: 'Export data' }).click()
    await dialog.waitFor({ state: 'detached' })
    return readExport(await (await download).path())
  }
  expect(await exported(false)).not.toContain('Pays late')
  expect(await exported(true)).toContain('Pays late')
})
