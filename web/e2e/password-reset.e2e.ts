// An agent adds an email address, forgets their password, and sets a new one with the emailed link.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { PASSWORD, until } from './cluster.ts'
import { SmtpServer, textOf } from './smtp.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
const smtp = new SmtpServer()

beforeAll(async () => {
  await site.start(1, await smtp.start())
  site.proxy.servesDist = true
  await site.api('POST', 'agents', { name: 'kim', password: PASSWORD })
})
afterAll(async () => {
  await site.stop()
  smtp.stop()
})

test('an agent resets a forgotten password by email', async () => {
  const page = await site.open('/desk/console/')
  await page.getByLabel('Site').fill('demo')
  await page.getByRole('button', { name: 'Forgot password?' }).click()
  await page.getByLabel('Username or email').fill('kim@shop.example')
  await page.keyboard.press('Enter')
  await page.getByText("isn't available for this site").waitFor()
  await site.api('PUT', 'mail', { on: true, base_url: site.base.slice(0, -1) })

  const profile = await site.logIn('/desk/console/', 'kim')
  await profile.keyboard.press('Control+k')
  await profile.getByRole('option', { name: 'Profile', exact: true }).click()
  await profile.getByLabel('Email address').fill('kim@shop.example')
  for (const [password, result] of [
    ['not my password', 'The current password is incorrect'],
    [PASSWORD, 'Saved'],
  ] as const) {
    await profile.getByLabel('Confirm with your password').fill(password)
    await profile.keyboard.press('Enter')
    await profile.getByRole('dialog').getByText(result).waitFor()
  }

  await page.getByRole('button', { name: 'Send reset link' }).click()
  await page.getByRole('heading', { name: 'Check your email' }).waitFor()
  const { to, data } = await until('the email has arrived', WITHIN_MS, () => smtp.emails[0])
  expect(to).toBe('kim@shop.example')
  // The link opens in the tab that is waiting for it, where only the fragment changes.
  await page.goto(/http:\S+#invite\.[\w.-]+/.exec(textOf(data))?.[0] ?? '')
  await page.getByLabel('Password').fill('purple tent pegs')
  await page.keyboard.press('Enter')
  await page.getByText("You're all caught up").waitFor()
  await profile.getByText("You've been signed out").waitFor()
})
