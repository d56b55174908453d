// Second factors, passkeys and single sign-on, tested through the pages of real nodes. Later tests build on the
// settings of earlier ones.
import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import type { SiteResponse } from '../api/schemas.ts'
import { totpCode } from './authenticator-app.ts'
import { PASSWORD } from './cluster.ts'
import { CLIENT, startProvider } from './oidc-provider.ts'
import { axe, axeViolations } from './screens.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

type Confirmation = SiteResponse<'Confirmation'>

const site = new TestSite()
/** Passkeys need a domain name. */
let base: string
let owner: Page
let ownerCodes: string[]

beforeAll(async () => {
  await site.start(2, ['--webhook-allow', '127.0.0.0/8'])
  base = site.base.replace('127.0.0.1', 'localhost')
  // Without a factor, the owner would be signed out when the site requires one.
  const { confirmation, totp } = await site.api<Confirmation>('POST', 'me/sign-in/confirm', { password: PASSWORD })
  const body = { confirmation, code: totpCode(totp.secret) }
  ownerCodes = (await site.api<SiteResponse<'RecoveryCodes'>>('PUT', 'me/totp', body)).recovery_codes.slice()
  owner = await open('admin/#sign-in')
  await signInOwner(owner)
})
afterEach(async () => {
  for (const context of site.browser.contexts()) if (context !== owner.context()) await context.close()
})
afterAll(() => site.stop())

async function open(path = 'console/'): Promise<Page> {
  const context = await site.browser.newContext({ locale: 'en-US', reducedMotion: 'reduce' })
  context.setDefaultTimeout(WITHIN_MS)
  const page = await context.newPage()
  await page.goto(new URL(path, base).href)
  return page
}

const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()
const see = (page: Page, text: string) => page.getByText(text).first().waitFor()
const addAgent = (name: string, password?: string) => site.api<{ agent: string }>('POST', 'agents', { name, password })

async function enter(page: Page, label: string, text: string) {
  await page.getByLabel(label, { exact: true }).fill(text)
  await page.keyboard.press('Enter')
}

async function enterPassword(page: Page, name: string) {
  await page.getByLabel('Site').fill('demo')
  await page.getByLabel('Username').fill(name)
  await enter(page, 'Password', PASSWORD)
}

async function signInOwner(page: Page) {
  await enterPassword(page, 'fern')
  await enter(page, 'Code or recovery code', ownerCodes.pop() ?? '')
}

async function expectAccessible(page: Page) {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe)
  expect(await axeViolations(page)).toEqual([])
}

const expectConsole = (page: Page, name: string) => page.locator('.current-user').getByText(name).waitFor()

async function signOut(page: Page) {
  await page.keyboard.press('Escape')
  await page.locator('.current-user').click()
  await page.getByRole('menuitem', { name: 'Sign out' }).click()
}

async function openProfile(page: Page, name: string) {
  await expectConsole(page, name)
  await page.keyboard.press('Control+k')
  await page.getByRole('option', { name: 'Profile', exact: true }).click()
  await see(page, 'Sign-in security')
}

/** Clicks a button in the profile, and confirms the change with the password, and with a code if there is one. */
async function change(page: Page, name: string, code?: string) {
  await click(page, name)
  if (code) await page.getByLabel('Code or recovery code').fill(code)
  await enter(page, 'Confirm your password', PASSWORD)
}

/** Sets up the authenticator app that the page shows, and returns its secret. */
async function enrollApp(page: Page): Promise<string> {
  const secret = await page.locator('.totp-setup code').innerText()
  await expectAccessible(page)
  await enter(page, '6-digit code from the app', totpCode(secret))
  return secret
}

async function saveRecoveryCodes(page: Page): Promise<string[]> {
  const downloading = page.waitForEvent('download')
  await click(page, 'Download')
  const codes = await page.getByRole('list', { name: 'Recovery codes' }).getByRole('listitem').allInnerTexts()
  expect(codes).toHaveLength(10)
  expect(readFileSync(await (await downloading).path(), 'utf8')).toBe(`${codes.join('\n')}\n`)
  await expectAccessible(page)
  await click(page, "I've saved them")
  return codes
}

async function toggleSetting(name: RegExp) {
  await owner.goto(`${base}admin/#sign-in`)
  await owner.getByRole('switch', { name }).click()
}

async function saveSettings() {
  await click(owner, 'Save')
  await owner.getByText('Saved', { exact: true }).waitFor()
}

async function teammateRow(name: string) {
  await owner.goto(`${base}admin/#people`)
  return owner.getByRole('row', { name })
}

describe('second factors', () => {
  test('an agent enrolls when the site requires it, then uses codes', async () => {
    await addAgent('ash', PASSWORD)
    await toggleSetting(/^Require a second factor/)
    await saveSettings()
    const page = await open()
    await enterPassword(page, 'ash')
    const secret = await enrollApp(page)
    const [recoveryCode = '', secondCode] = await saveRecoveryCodes(page)
    await expectConsole(page, 'ash')
    await signOut(page)

    await enterPassword(page, 'ash')
    await enter(page, 'Code or recovery code', totpCode(secret, 5))
    await see(page, 'The code is incorrect')
    await expectAccessible(page)
    const code = totpCode(secret, 1)
    await enter(page, 'Code or recovery code', code)
    await expectConsole(page, 'ash')
    await signOut(page)

    await enterPassword(page, 'ash')
    await enter(page, 'Code or recovery code', code)
    await see(page, 'This code has already been used')
    await enter(page, 'Code or recovery code', recoveryCode)
    await openProfile(page, 'ash')
    await see(page, '9 codes left')
    await change(page, 'Remove your authenticator app', secondCode)
    await see(page, 'you need it to sign in')
  })

  test('a password link asks for the second factor until it is reset', async () => {
    const { link } = await site.api<{ link: string }>('POST', 'agents/ash/link')
    const page = await open(`console/#${link}`)
    await enter(page, 'Password', PASSWORD)
    await page.getByLabel('Code or recovery code').waitFor()
    await click(page, 'Back to sign in')

    const badge = (await teammateRow('ash')).getByText('2FA')
    await badge.waitFor()
    await click(owner, 'More actions for ash')
    await owner.getByRole('menuitem', { name: 'Reset second factors' }).click()
    await click(owner, 'Reset second factors')
    await badge.waitFor({ state: 'detached' })
    await toggleSetting(/^Require a second factor/)
    await saveSettings()
    await enterPassword(page, 'ash')
    await expectConsole(page, 'ash')
  })

  test('an agent adds an app, replaces the recovery codes and removes it', async () => {
    await addAgent('birch', PASSWORD)
    const page = await open()
    await enterPassword(page, 'birch')
    await openProfile(page, 'birch')
    await click(page, 'Add an authenticator app')
    await enter(page, 'Confirm your password', 'not my password')
    await see(page, 'The current password is incorrect')
    await enter(page, 'Confirm your password', PASSWORD)
    await enrollApp(page)
    const codes = await saveRecoveryCodes(page)
    await page.getByLabel('Email address').fill('birch@shop.example')
    await page.getByLabel('Confirm with your password').fill(PASSWORD)
    await page.getByLabel('Code or recovery code').fill(codes[1] ?? '')
    let confirmations = 0
    page.on('request', request => {
      if (request.url().endsWith('/me/sign-in/confirm')) confirmations++
    })
    await page.locator('form:has([type=email]) [type=submit]').dblclick()
    await see(page, "isn't active")
    expect(confirmations).toBe(1)
    await expect.poll(() => page.getByLabel('Code or recovery code').inputValue()).toBe('')
    // The site sends no email, so the form keeps asking for a confirmation.
    await page.getByLabel('Email address').fill('')
    await page.getByLabel('Confirm with your password').fill(PASSWORD)
    await enter(page, 'Code or recovery code', codes[2] ?? '')
    await page.getByLabel('Confirm with your password').waitFor({ state: 'detached' })
    await change(page, 'Replace your recovery codes', codes[0])
    const renewed = await saveRecoveryCodes(page)
    expect(renewed).not.toContain(codes[3])
    await change(page, 'Remove your authenticator app', renewed[0])
    await page.getByRole('button', { name: 'Add an authenticator app' }).waitFor()
  })

  test('a passkey works as the second factor and alone', async () => {
    await addAgent('cedar', PASSWORD)
    const page = await open()
    const devtools = await page.context().newCDPSession(page)
    await devtools.send('WebAuthn.enable')
    await devtools.send('WebAuthn.addVirtualAuthenticator', {
      options: {
        protocol: 'ctap2',
        transport: 'internal',
        hasResidentKey: true,
        hasUserVerification: true,
        isUserVerified: true,
      },
    })
    await enterPassword(page, 'cedar')
    await openProfile(page, 'cedar')
    await click(page, 'Add a passkey')
    await page.getByLabel('Passkey name').fill('Laptop')
    await enter(page, 'Confirm your password', PASSWORD)
    await saveRecoveryCodes(page)
    await change(page, 'Add a passkey')
    await see(page, 'This device already has a passkey')
    await signOut(page)

    await enterPassword(page, 'cedar')
    await click(page, 'Use a passkey')
    await expectConsole(page, 'cedar')
    await signOut(page)
    await click(page, 'Sign in with a passkey')
    await openProfile(page, 'cedar')
    await see(page, 'Last used')
    await expectAccessible(page)
    await change(page, 'Remove the passkey Laptop')
    await see(page, 'A second factor protects your account')
    await signOut(page)
    await click(page, 'Sign in with a passkey')
    await see(page, "Couldn't verify this passkey")
  })
})

describe('single sign-on', () => {
  let provider: Awaited<ReturnType<typeof startProvider>>
  const redirectUri = () => `${base}v1/sites/demo/sso/callback`
  beforeAll(async () => {
    provider = await startProvider(redirectUri())
  })
  afterAll(() => provider.stop())

  async function startSso(page: Page) {
    await page.getByLabel('Site').fill('demo')
    await click(page, 'Sign in with Acme')
    await page.getByLabel('Provider account').waitFor()
  }

  test('an unknown person is rejected until their domain is allowed', async () => {
    await toggleSetting(/^Single sign-on/)
    await expect
      .poll(() => owner.getByRole('figure', { name: 'Redirect URI' }).locator('pre').innerText())
      .toBe(redirectUri())
    await owner.getByLabel('Provider name').fill('Acme')
    await owner.getByLabel('Client ID').fill(CLIENT.client_id)
    await owner.getByLabel('Client secret').fill(CLIENT.client_secret)
    await enter(owner, 'Issuer URL', `${provider.issuer}/wrong`)
    await see(owner, "Couldn't use this provider")
    await expectAccessible(owner)
    await owner.getByLabel('Issuer URL').fill(provider.issuer)
    await saveSettings()

    const page = await open()
    await startSso(page)
    await enter(page, 'Provider account', 'dana')
    await see(page, "You don't have an active account")
    await expect.poll(() => page.url()).toBe(`${base}console/`)
    await expectAccessible(page)
    await owner.getByLabel('Create agents for this email domain').fill('example.com')
    await saveSettings()
    await click(page, 'Back')
    // The provider remembers Dana.
    await page.getByLabel('Site').fill('demo')
    await click(page, 'Sign in with Acme')
    await openProfile(page, 'dana@example.com')
    const { entries } = await site.api<{ entries: unknown[] }>('GET', 'audit?limit=1000')
    expect(entries).toContainEqual(expect.objectContaining({ route: '/v1/agents/login/sso', role: 'agent' }))
    expect(await page.getByLabel('Current password').count()).toBe(0)
    await click(page, 'Add an authenticator app')
    await click(page, 'Continue')
    const secret = await enrollApp(page)
    await saveRecoveryCodes(page)
    await signOut(page)
    await click(page, 'Sign in with Acme')
    await enter(page, 'Code or recovery code', totpCode(secret, 1))
    await expectConsole(page, 'dana@example.com')
  })

  test('a sign-in can start on one node and finish on another', async () => {
    const page = await open('console/#customers')
    await startSso(page)
    site.proxy.nodes.reverse()
    await enter(page, 'Provider account', 'elm')
    await expectConsole(page, 'elm@example.com')
    await expect.poll(() => page.url()).toBe(`${base}console/#customers`)
    site.proxy.nodes.reverse()
  })

  test('a denied sign-in and one from another tab are explained', async () => {
    const page = await open()
    await startSso(page)
    const otherTab = await page.context().newPage()
    await otherTab.goto(`${redirectUri()}?code=c&state=s`)
    await see(otherTab, "wasn't started in this browser tab")
    await click(page, 'Deny')
    await see(page, 'The provider canceled or denied the sign-in')
  })

  test('an admin links their account, and returns to the admin pages', async () => {
    await site.cluster.agent('fir', 'admin')
    const page = await open()
    await enterPassword(page, 'fir')
    await openProfile(page, 'fir')
    await change(page, 'Link your account to Acme')
    await enter(page, 'Provider account', 'f.smith')
    await click(page, 'Continue')
    await openProfile(page, 'fir')
    await see(page, 'Unlink')
    await expect
      .poll(() => page.locator('.logins li').count(), { message: 'the login from the setup, and the new one' })
      .toBe(2)
    await signOut(page)
    await page.getByLabel('Site').waitFor()
    await page.goto(`${base}admin/#sign-in`)
    await click(page, 'Sign in with Acme')
    await see(page, 'Only owners can change these settings')
    await expect.poll(() => page.getByLabel('Client ID').isDisabled()).toBe(true)
    const badge = (await teammateRow('fir')).getByText('SSO')
    await badge.waitFor()
    await click(owner, 'More actions for fir')
    await owner.getByRole('menuitem', { name: 'Reset sign-in' }).dblclick()
    await click(owner, 'Reset sign-in')
    await badge.waitFor({ state: 'detached' })
    await toggleSetting(/^Trust the provider's second factor/)
    await saveSettings()
    expect(await site.api('GET', 'sign-in')).toMatchObject({ trust_provider_second_factor: true })
  })

  test('an invitation can be accepted with the provider', async () => {
    await owner.goto(`${base}admin/#people`)
    await click(owner, 'Invite teammate')
    await enter(owner, 'Username', 'gale')
    const page = await open(await owner.getByRole('dialog').locator('pre').innerText())
    await owner.keyboard.press('Escape')
    await click(page, 'Sign in with Acme')
    await enter(page, 'Provider account', 'g.jones')
    await expectConsole(page, 'gale')
    await expect.poll(() => page.url()).not.toContain('invite')
  })

  test('only owners can use a password when the site requires SSO', async () => {
    const { agent } = await addAgent('hazel', PASSWORD)
    await toggleSetting(/^Require single sign-on/)
    await saveSettings()
    const page = await open()
    await enterPassword(page, 'hazel')
    await see(page, 'You need to use single sign-on')
    await see(page, 'only owners can use a password')
    await expectAccessible(page)
    await signInOwner(page)
    await expectConsole(page, 'fern')

    // This link does not name its site.
    const { link } = await site.api<{ link: string }>('POST', `agents/${agent}/link`)
    const invited = await open(`console/#${link}`)
    await enter(invited, 'Password', PASSWORD)
    await startSso(invited)
    await enter(invited, 'Provider account', 'h.brown')
    await expectConsole(invited, 'hazel')
  })
})

test('an operator turns TOTP on, signs in with a code and turns it off', async () => {
  const { secret: password } = JSON.parse(site.cluster.admin('credentials', 'renew', 'password', '--json'))
  const url = `http://127.0.0.1:${site.cluster.nodes[0]?.admin}/cluster/#tokens`
  const page = await open(url)
  await enter(page, 'Admin password or API token', password)
  await click(page, 'Turn on')
  const secret = await enrollApp(page)
  await saveRecoveryCodes(page)
  await page.reload()
  await see(page, '10 recovery codes are left')

  const other = await open(url)
  await enter(other, 'Admin password or API token', password)
  await enter(other, 'Code or recovery code', totpCode(secret, 5))
  await see(other, 'The code is incorrect')
  await expectAccessible(other)
  await enter(other, 'Code or recovery code', totpCode(secret, 1))
  await click(other, 'Turn off')
  await other.getByRole('dialog').getByRole('button', { name: 'Turn off' }).click()
  await enter(other, 'Admin password or API token', password)
  await other.getByRole('button', { name: 'Turn on' }).waitFor()
})
