// The admin pages offer only what a node allows the user's role to do.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { groupsFor } from '../admin/sections.ts'
import { adminBotsEn } from '../ui/words/admin-bots-en.ts'
import { adminEn } from '../ui/words/admin-en.ts'
import { TestSite } from './test-site.ts'

const WORDS: Readonly<Record<string, unknown>> = { ...adminEn, ...adminBotsEn }

const site = new TestSite()
beforeAll(() => site.start())
afterAll(() => site.stop())

test('a lower role is not offered for a colleague with the same role', async () => {
  await site.cluster.agent('olive', 'owner')
  await site.api('POST', 'agents', { name: 'adam', role: 'admin' })
  const page = await site.logIn('/desk/admin/#people')
  const dialog = page.getByRole('dialog')
  for (const [name, roles, hint] of [
    ['olive', 1, "You can't demote someone"],
    ['adam', 5, 'can manage site settings'],
    ['fern', 5, 'can add admins'],
  ] as const) {
    await page.getByRole('button', { name: `Edit ${name}` }).click()
    await dialog.getByText(hint).waitFor()
    await expect.poll(() => dialog.getByLabel('Role').locator('option').count(), { message: name }).toBe(roles)
    await page.keyboard.press('Escape')
  }
})

test('a password link is offered only for a lower role, or an invited peer', async () => {
  await site.cluster.agent('oscar', 'owner')
  await site.api('POST', 'agents', { name: 'ivy', role: 'owner' })
  await site.api('POST', 'agents', { name: 'alice', role: 'admin' })
  const { agent } = await site.api<{ agent: string }>('POST', 'agents', { name: 'sue' })
  await site.api('PUT', `agents/${agent}/suspended`, { suspended: true })
  const page = await site.logIn('/desk/admin/#people')
  for (const [name, links] of Object.entries({ alice: 1, ivy: 1, oscar: 0, sue: 0, fern: 0 })) {
    await page.getByRole('button', { name: `More actions for ${name}` }).click()
    await page.getByRole('menuitem', { name: 'Sign out on all devices' }).waitFor()
    await expect
      .poll(() => page.getByRole('menuitem', { name: 'Create password reset link' }).count(), { message: name })
      .toBe(links)
    await page.keyboard.press('Escape')
  }
})

async function invite(page: Page, name: string, role: string) {
  await page.getByRole('button', { name: 'Invite teammate' }).click()
  await page.getByRole('dialog').getByLabel('Username').fill(name)
  await page.getByRole('dialog').getByLabel('Role').selectOption(role)
  await page.getByRole('button', { name: 'Create invite link' }).click()
}

test('an owner invites an owner, and the audit log shows one action', async () => {
  const page = await site.logIn('/desk/admin/#people')
  await invite(page, 'otto', 'owner')
  await expect.poll(() => page.getByRole('dialog').last().innerText()).toContain('Password link for otto')
  await page.getByRole('button', { name: 'Done' }).click()
  await page.goto(`${site.base}admin/#audit`)
  const rows = page.locator('.audit li').filter({ hasText: 'otto' })
  await expect.poll(() => rows.allInnerTexts()).toEqual([expect.stringMatching(/invited the teammate.*Role: Owner/s)])
  await rows.locator('summary').click()
  await rows.getByText('created a password link for “otto”').waitFor()
})

test('an invitation that fails leaves no account', async () => {
  const page = await site.logIn('/desk/admin/#people')
  await page.route('**/v1/agents/*/link', route => route.fulfill({ status: 422, json: { detail: 'refused' } }))
  await invite(page, 'uma', 'agent')
  await page.getByRole('dialog').getByRole('alert').waitFor()
  const { agents } = await site.api<{ agents: { name: string }[] }>('GET', 'agents')
  expect(agents.map(({ name }) => name)).not.toContain('uma')
})

test.each([
  ['supervisor', ['Fields and labels', 'Replies and macros', 'Rules', 'SLA', 'Bots', 'Blocklist', 'Reports']],
  ['viewer', ['Reports']],
] as const)('a %s gets the pages of that role, and each one loads', async (role, pages) => {
  await site.cluster.agent(role, role)
  const page = await site.logIn('/desk/admin/#people', role)
  await page.getByRole('heading', { name: 'Reports' }).waitFor()
  const links = page.getByRole('navigation', { name: 'Admin settings' }).getByRole('link')
  await expect.poll(() => links.allInnerTexts()).toEqual(['Open console', ...pages])
  const refused: string[] = []
  page.on('response', response => response.status() === 403 && refused.push(response.url()))
  await page.reload()
  for (const { name, sections } of groupsFor(role).flatMap(group => group.pages)) {
    for (const { id } of sections) {
      await page.goto(`${site.base}admin/#${id}`)
      await page.getByRole('heading', { level: 1, name: String(WORDS[name]) }).waitFor()
      await page.locator(`[href="#${id}"][aria-current]`).first().waitFor()
      await page.locator('.skeleton').first().waitFor({ state: 'detached' })
    }
  }
  expect(refused).toEqual([])
})
