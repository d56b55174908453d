// The benchmark's simulated console must make the requests that the real one makes, or its figures describe no user.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { PASSWORD, until } from './cluster.ts'
import { replyField } from './desk.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

type Counts = Map<string, number>

/** As in `bench/src/crowd/visitor.rs`. */
const QUESTIONS = 5
/** The requests that repeat with time, and not with each conversation. Tests in `console/desk/` check those. */
const PERIODIC =
  /^frame ping$|^GET \/v1\/(inbox|desk|agents|labels|attributes|me|sla|end-to-end|search|mailboxes|knowledge|tickets|visitors\/online)$/
/** The console asks for suggested replies only on a site with a knowledge base, which the benchmark's site lacks. */
const SUGGESTIONS = 'POST /v1/conversations/{session}/suggestions'
/** The console combines requests that are due within moments, and polls a visitor's presence. */
const TOLERANCE = 2
/** Longer than the console's delay between a change and its requests. */
const SETTLE_MS = 1000

const site = new TestSite()

beforeAll(() => site.start())
afterAll(() => site.stop())

/** Counts the page's API requests by method and route, and its frames by verb. */
function countRequests(page: Page): Counts {
  const counts: Counts = new Map()
  const add = (name: string) => counts.set(name, (counts.get(name) ?? 0) + 1)
  page.on('request', request => {
    const [, route] = new URL(request.url()).pathname.split('/v1/')
    if (route) add(`${request.method()} /v1/${route.replace(/[0-9a-f]{32}/, '{session}')}`)
  })
  page.on('websocket', socket =>
    socket.on('framesent', ({ payload }) => {
      add(`frame ${Object.keys(JSON.parse(String(payload))).find(key => key !== 'id')}`)
    }),
  )
  return counts
}

async function answerCustomer(page: Page, name: string, questions: number): Promise<void> {
  const { chat, session } = await site.customer(name)
  await page.locator(`#row-${session}`).click()
  for (let nth = 1; nth <= questions; nth++) {
    if (nth > 1) chat.send(`Question ${nth}`)
    await page
      .getByRole('log')
      .getByText(nth > 1 ? `Question ${nth}` : 'Hello')
      .waitFor()
    await replyField(page).pressSequentially(`Answer ${nth}`)
    await page.keyboard.press('Enter')
    await until('the answer arrives', WITHIN_MS, () =>
      chat.state.items.some(item => 'text' in item && item.text === `Answer ${nth}`),
    )
  }
  await site.api('POST', `conversations/${session}/close`, {})
  await page.waitForTimeout(SETTLE_MS)
}

test('the benchmark makes the requests of the real console', async () => {
  const bench = `${process.env.EVERDESK_BIN}-bench`
  const { stdout } = await promisify(execFile)(bench, ['scenarios', '--requests', '--nodes', '1'])
  const simulated: Counts = new Map(Object.entries(JSON.parse(stdout)))

  const page = await site.open('/desk/console/')
  const real = countRequests(page)
  await page.getByLabel('Site').fill('demo')
  await page.getByLabel('Username').fill('fern')
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  // The first conversation also loads what later ones share.
  await answerCustomer(page, 'Ada', 1)
  real.clear()
  await answerCustomer(page, 'Bea', QUESTIONS)

  const names = [...new Set([...real.keys(), ...simulated.keys()])]
  const differences = names
    .filter(name => !PERIODIC.test(name) && name !== SUGGESTIONS)
    .map(name => ({ name, real: real.get(name) ?? 0, simulated: simulated.get(name) ?? 0 }))
    .filter(({ real, simulated }) => simulated === 0 || Math.abs(real - simulated) > TOLERANCE)
  expect(differences).toEqual([])
  expect(real.get('frame send')).toBe(QUESTIONS)
})
