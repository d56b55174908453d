// Pages explain why a node refuses a new password.
import { afterAll, beforeAll, test } from 'vitest'
import { PASSWORD } from './cluster.ts'
import { SingleNode } from './single-node.ts'

const node = new SingleNode()
beforeAll(() => node.start())
afterAll(() => node.stop())

test('an invitation explains a refused password, and still works', async () => {
  const { agent } = await node.api<{ agent: string }>('POST', 'agents', { name: 'sam' })
  const { link } = await node.api<{ link: string }>('POST', `agents/${agent}/link`)
  const page = await node.open(`/desk/console/#${link}`)
  for (const [password, result] of [
    ['x'.repeat(1025), 'must have at least 8 characters'],
    ['password', 'too easy to guess'],
    [PASSWORD, 'All answered'],
  ] as const) {
    await page.getByLabel('Password').fill(password)
    await page.keyboard.press('Enter')
    await page.getByText(result).waitFor()
  }
})

test('the profile tells a wrong password from a common one', async () => {
  const page = await node.logIn()
  await page.keyboard.press('Control+k')
  await page.getByRole('option', { name: 'You', exact: true }).click()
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
