// Helpers for browser tests of the console, which the nodes serve behind a proxy.
import type { Browser, Page } from 'playwright-core'
import type { InboxPage } from '../api/types.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { openPage } from './browser.ts'
import { PASSWORD, until } from './cluster.ts'
import type { TestProxy } from './proxy.ts'

const SYNC_TIMEOUT_MS = 20_000

/** The reply field. Until the conversation is assigned to the agent, the note field is shown instead. */
export const replyField = (page: Page) => page.getByRole('textbox', { name: /^Reply to / })

/** Creates a visitor who sends one message to a team. */
export async function writeAsVisitor(base: string, text: string, team: string): Promise<void> {
  const created = await fetch(`${base}v1/sites/demo/visitors`, { method: 'POST' })
  const { session, token } = (await created.json()) as { session: string; token: string }
  const post = (path: string, ...frames: object[]) =>
    fetch(`${base}v1/poll${path}`, {
      method: 'POST',
      body: frames.map(frame => JSON.stringify(frame)).join('\n'),
    })
  const opened = await post('', { id: 1, hello: { token, device: 'd-e2e' } })
  const { connection } = (await opened.json()) as { connection: string }
  await fetch(`${base}v1/poll/${connection}?after=0`)
  const about = { session, facts: { name: text.slice(0, 8) }, team }
  const sent = await post(`/${connection}?n=1`, { id: 2, about }, { id: 3, send: { session, cid: 'c1', text } })
  if (!sent.ok) throw new Error(`a visitor cannot write: ${sent.status} ${await sent.text()}`)
  await fetch(`${base}v1/poll/${connection}?after=1`)
}

export class ConsoleHarness {
  #base: string
  #token: string

  /** `token` is an owner's token, used for API calls. */
  constructor(proxy: TestProxy, token: string) {
    this.#base = `${proxy.origin}${proxy.prefix}`
    this.#token = token
  }

  async logIn(browser: Browser, name: string): Promise<{ page: Page; errors: string[] }> {
    const opened = await openPage(await browser.newContext({ viewport: { width: 1440, height: 900 } }))
    const { page } = opened
    await page.goto(`${this.#base}console/?lang=en`)
    await page.getByLabel('Site').fill('demo')
    await page.getByLabel('Username').fill(name)
    await page.getByLabel('Password').fill(PASSWORD)
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'Your inbox' }).waitFor()
    return opened
  }

  /** Repeats a read that gets 503, as the API asks clients to do while a shard changes its leader. */
  async api<T>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await until(`${method} ${path} is available`, SYNC_TIMEOUT_MS, async () => {
      const answer = await fetch(`${this.#base}v1/${path}`, {
        method,
        headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${this.#token}` },
        ...(body !== undefined && { body: JSON.stringify(body) }),
      })
      return method === 'GET' && answer.status === 503 ? null : answer
    })
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`)
    return response.json() as Promise<T>
  }

  visitorWrites(text: string, team: string): Promise<void> {
    return writeAsVisitor(this.#base, text, team)
  }

  /** Waits until the lists, and the log of the open conversation if there is one, match the API. */
  async expectInSync(page: Page): Promise<void> {
    if (sessionIn(page)) await this.expectLogInSync(page)
    await this.expectListInSync(page, 'All open', 'state=open,waiting')
    await this.expectListInSync(page, 'Queue', 'state=waiting')
    await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'Your inbox' }).click()
  }

  async expectLogInSync(page: Page): Promise<void> {
    const session = sessionIn(page)
    let [shown, expected] = ['', '?']
    await until('the log matches the API', SYNC_TIMEOUT_MS, async () => {
      const { events } = await this.api<{ events: SessionEvent[] }>('GET', `conversations/${session}/events?limit=200`)
      const texts = events.flatMap(({ kind, text }) => ((kind === 'message' || kind === 'note') && text ? [text] : []))
      expected = texts.join('\n')
      shown = (await page.locator('.message .message-bubble .text, .note-text').allTextContents()).join('\n')
      return shown === expected
    }).catch(error => {
      throw new Error(`${error}\n--- shown\n${shown}\n--- expected\n${expected}`)
    })
  }

  async expectListInSync(page: Page, view: string, query: string): Promise<void> {
    await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: view }).click()
    // Move the mouse away, because the list does not reorder while the pointer is over it.
    await page.mouse.move(900, 300)
    let [shown, expected] = ['', '?']
    await until(`the list "${view}" matches the API`, SYNC_TIMEOUT_MS, async () => {
      const { lines } = await this.api<InboxPage>('GET', `inbox?${query}&sort=wait&limit=200`)
      expected = lines.map(({ session, text }) => `${session} ${text}`).join('\n')
      const rows = await page
        .locator('.options .row')
        .evaluateAll(all =>
          all.map(row => [row.id.replace('row-', ''), row.querySelector('.row-preview')?.textContent]),
        )
      shown = rows.map(([session, words]) => `${session} ${words?.replace(/^(You|fern|alder): /, '')}`).join('\n')
      return shown === expected
    }).catch(error => {
      throw new Error(`${error}\n--- shown\n${shown}\n--- expected\n${expected}`)
    })
  }
}

/** Returns the session ID of the open conversation from the URL. */
const sessionIn = (page: Page) => decodeURIComponent(new URL(page.url()).hash.split('/')[1] ?? '')
