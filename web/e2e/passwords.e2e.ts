// Pages explain why a node rejects a new password, and warn about an unused password link.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { PASSWORD } from './cluster.ts'
import { TestSite } from './test-site.ts'

const site = new TestSite()
beforeAll(() => site.start())
afterAll(() => site.stop())

test('an invitation explains a refused password, and still works', async () => {
  const { agent } = await site.api<{ agent: string }>('POST', 'agents', { name: 'sam' })
  const { link } = await site.api<{ link: string }>('POST', `agents/${agent}/link`)
  const page = await site.open(`/desk/console/#${link}`)
  for (const [password, result] of [
    ['x'.repeat(1025), 'must be at least 8 characters'],
    ['password', 'too easy to guess'],
    [PASSWORD, "You're all caught up"],
  ] as const) {
    await page.getByLabel('Password').fill(password)
    await page.keyboard.press('Enter')
    await page.getByText(result).waitFor()
  }
})

test('the profile distinguishes a wrong password from a common one', async () => {
  const page = await site.logIn()
  await page.keyboard.press('Control+k')
  await page.getByRole('option', { name: 'Profile', exact: true }).click()
  for (const [old, next, result] of [
    ['not my password', 'purple tent pegs', 'The current password is incorrect'],
    [PASSWORD, '12345678', 'too easy to guess'],
  ] as const) {
    await page.getByLabel('Current password').fill(old)
    await page.getByLabel('New password').fill(next)
    await page.keyboard.press('Enter')
    await page.getByText(result).waitFor()
  }
})

test('the console warns of a password link, and revokes it', async () => {
  const { agent } = await site.api<{ agent: string }>('POST', 'agents', { name: 'kim', password: PASSWORD })
  const page = await site.logIn('/desk/console/', 'kim')
  const notice = page.getByRole('alert').filter({ hasText: 'A password reset link was created' })
  await page.getByText("You're all caught up").waitFor()
  expect(await notice.count()).toBe(0)
  const { link } = await site.api<{ link: string }>('POST', `agents/${agent}/link`)
  // An open console checks once a minute.
  await page.clock.setSystemTime(Date.now() + 61_000)
  await expect.poll(() => notice.innerText()).toMatch(/until \w+day \d+:\d\d/)
  const revoke = notice.getByRole('button', { name: 'Revoke link and sign out' })
  await page.route('**/v1/me/logins', route => route.fulfill({ status: 503, json: {} }))
  await revoke.click()
  await notice.getByText("Couldn't revoke the link").waitFor()
  await page.unroute('**/v1/me/logins')
  await revoke.click()
  await page.getByLabel('Site').waitFor()
  expect(await page.getByText("You've been signed out").count()).toBe(0)
  const response = await fetch(`${site.base}v1/agents/password`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ link, password: 'purple tent pegs' }),
  })
  expect(await response.text()).toContain('has expired')
})

test('a forced sign-out shows its reason', async () => {
  const { agent } = await site.api<{ agent: string }>('POST', 'agents', { name: 'lee', password: PASSWORD })
  const page = await site.logIn('/desk/console/', 'lee')
  await site.api('DELETE', `agents/${agent}/logins`)
  await page.getByText("You've been signed out").waitFor()
})
