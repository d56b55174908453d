// Consoles of agents in browsers, for stories: the nodes serve them from behind a proxy.
import type { Browser, Page } from 'playwright-core'
import type { InboxPage } from '../api/types.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { openPage } from './browser.ts'
import { PASSWORD, until } from './cluster.ts'
import type { Front } from './front.ts'

const EQUAL_WITHIN_MS = 20_000

/** The field for a reply to the visitor. Until the conversation is the agent's, the one for notes stands in its place. */
export const replyField = (page: Page) => page.getByRole('textbox', { name: /^Reply to / })

/** A new visitor writes to a team, and waits. */
export async function writeAsVisitor(base: string, text: string, team: string): Promise<void> {
  const made = await fetch(`${base}v1/sites/demo/visitors`, { method: 'POST' })
  const { session, token } = (await made.json()) as { session: string; token: string }
  const post = (path: string, ...frames: object[]) =>
    fetch(`${base}v1/poll${path}`, {
      method: 'POST',
      body: frames.map(frame => JSON.stringify(frame)).join('\n'),
    })
  const begun = await post('', { id: 1, hello: { token, device: 'd-e2e' } })
  const { connection } = (await begun.json()) as { connection: string }
  await fetch(`${base}v1/poll/${connection}?after=0`)
  const about = { session, facts: { name: text.slice(0, 8) }, team }
  const sent = await post(`/${connection}?n=1`, { id: 2, about }, { id: 3, send: { session, cid: 'c1', text } })
  if (!sent.ok) throw new Error(`a visitor cannot write: ${sent.status} ${await sent.text()}`)
  await fetch(`${base}v1/poll/${connection}?after=1`)
}

export class Desks {
  #base: string
  #token: string

  /** `token`: of an owner, who asks the API what there is. */
  constructor(front: Front, token: string) {
    this.#base = `${front.origin}${front.prefix}`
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

  async ask<T>(method: string, path: string, body?: unknown): Promise<T> {
    const answer = await fetch(`${this.#base}v1/${path}`, {
      method,
      headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${this.#token}` },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    })
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`)
    return answer.json() as Promise<T>
  }

  visitorWrites(text: string, team: string): Promise<void> {
    return writeAsVisitor(this.#base, text, team)
  }

  /** The log of the conversation that is open, if one is, and the lists are what the API answers. */
  async expectTrue(page: Page): Promise<void> {
    if (sessionIn(page)) await this.expectTrueLog(page)
    await this.expectTrueList(page, 'All open', 'state=open,waiting')
    await this.expectTrueList(page, 'Queue', 'state=waiting')
    await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'Your inbox' }).click()
  }

  async expectTrueLog(page: Page): Promise<void> {
    const session = sessionIn(page)
    let [shown, there] = ['', '?']
    await until('the log equals the server', EQUAL_WITHIN_MS, async () => {
      const { events } = await this.ask<{ events: SessionEvent[] }>('GET', `conversations/${session}/events?limit=200`)
      const said = events.flatMap(({ kind, text }) => ((kind === 'message' || kind === 'note') && text ? [text] : []))
      there = said.join('\n')
      shown = (await page.locator('.said .m .text, .note-text').allTextContents()).join('\n')
      return shown === there
    }).catch(error => {
      throw new Error(`${error}\n--- shown\n${shown}\n--- there\n${there}`)
    })
  }

  async expectTrueList(page: Page, view: string, query: string): Promise<void> {
    await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: view }).click()
    // Under the mouse rows keep their places.
    await page.mouse.move(900, 300)
    let [shown, there] = ['', '?']
    await until(`the list "${view}" equals the server`, EQUAL_WITHIN_MS, async () => {
      const { lines } = await this.ask<InboxPage>('GET', `inbox?${query}&sort=wait&limit=200`)
      there = lines.map(({ session, text }) => `${session} ${text}`).join('\n')
      const rows = await page
        .locator('.options .row')
        .evaluateAll(all => all.map(row => [row.id.replace('row-', ''), row.querySelector('.words')?.textContent]))
      shown = rows.map(([session, words]) => `${session} ${words?.replace(/^(You|fern|alder): /, '')}`).join('\n')
      return shown === there
    }).catch(error => {
      throw new Error(`${error}\n--- shown\n${shown}\n--- there\n${there}`)
    })
  }
}

/** That of the open conversation stands in the address. */
const sessionIn = (page: Page) => decodeURIComponent(new URL(page.url()).hash.split('/')[1] ?? '')
