// The site that the actions use: one build's nodes with generated tickets, a mailbox, and one open console.
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Locator, Page } from 'playwright-core'
import { SHARDED, until } from '../e2e/cluster.ts'
import { ImapServer } from '../e2e/imap.ts'
import { SmtpServer } from '../e2e/smtp.ts'
import { TestSite } from '../e2e/test-site.ts'
import { addressOf, type Size, Texts, writeHistory } from './history.ts'
import { Meter } from './meter.ts'

export const WITHIN_MS = 90_000
const SEARCH_WITHIN_MS = 600_000
const MAILBOX = 'help@shop.example'
const FLAGS = [...SHARDED, '--rate-limits', 'off', '--webhook-allow', '127.0.0.1/32']

type View = 'Your inbox' | 'Queue' | 'All open'

export class Shop {
  readonly site = new TestSite()
  readonly imap = new ImapServer()
  readonly smtp = new SmtpServer()
  readonly dir = mkdtempSync(join(tmpdir(), 'everdesk-bench-'))
  readonly size: Size
  readonly texts: Texts
  meter!: Meter
  page!: Page
  #binary: string
  #port = 0
  #agent: string | null = null
  #emailCount = 0

  constructor(binary: string, size: Size, seed: number) {
    this.#binary = binary
    this.size = size
    this.texts = new Texts(seed)
  }

  async start(nodes: number): Promise<void> {
    const { site } = this
    await site.start(nodes, [...FLAGS, ...(await this.smtp.start())], this.#binary)
    this.meter = new Meter(site.cluster)
    this.#port = await this.meter.start()
    site.proxy.nodes = [this.#port]
    const fields = { address: MAILBOX, imap_server: await this.imap.start(), password: 'sesame', folders: 'off' }
    await site.api('PUT', 'channel-accounts/help', { platform: 'email', fields })
    // The queue stays as it is, because both agents are at capacity.
    const ticket_limits = { capacity: 1, email_requeue_s: 0, messaging_requeue_s: 0, absence_days: 0 }
    // Release 0.5.0 lets agents keep their tickets only with this setting, which later builds refuse.
    const rules = await site.api<{ ticket_ownership?: boolean }>('GET', 'rules')
    const ownership = rules.ticket_ownership === false ? { ticket_ownership: true } : {}
    await site.api('PUT', 'rules', { ...ownership, ticket_limits })
    await site.cluster.agent('alder')
    // An import gives tickets only to agents who have been online.
    for (const agent of ['alder', 'fern']) {
      await this.useConsole(agent)
      await this.page.getByText('Online', { exact: true }).first().waitFor()
    }
    await this.useConsole(null)
    writeHistory(join(this.dir, 'history'), this.size, this.texts)
    await this.command('import', join(this.dir, 'history'), '--mailbox', 'help', '--reopen')
    for (let nth = 0; nth < this.size.rules; nth++) await site.api('PUT', `automations/rule-${nth}`, rule(`${nth}-x`))
    await this.#waitForData()
    await this.meter.waitForIdle()
  }

  async stop(): Promise<void> {
    await this.site.stop()
    for (const server of [this.meter, this.imap, this.smtp]) server?.stop()
    rmSync(this.dir, { recursive: true, force: true })
  }

  async #waitForData() {
    const { tickets, owned, fewOwned } = this.size
    await until('every ticket is queued or has its owner', WITHIN_MS, async () => {
      const { open, waiting } = await this.site.api<{ open: number; waiting: number }>('GET', 'inbox/counts')
      return open >= owned + fewOwned && open + waiting === tickets
    })
    await until('search has caught up', SEARCH_WITHIN_MS, async () => {
      const scrapes = this.site.cluster.nodes.map(async ({ port }) =>
        (await fetch(`http://127.0.0.1:${port}/metrics`)).text(),
      )
      await new Promise(resolve => setTimeout(resolve, 1000))
      return !(await Promise.all(scrapes)).some(metrics => /^chat_search_behind\S* [1-9]/m.test(metrics))
    })
  }

  /** Makes `page` this agent's console. Only one is open at a time, and `null` closes it. */
  async useConsole(agent: string | null): Promise<void> {
    if (agent === this.#agent) return
    if (this.#agent) await this.page.context().close()
    this.#agent = null
    if (!agent) return
    this.page = await this.site.logIn('/desk/console/', agent)
    this.#agent = agent
    this.page.setDefaultTimeout(WITHIN_MS)
    this.page.on('websocket', socket => socket.on('framesent', () => this.meter.countFrame()))
    // The login's socket may have opened before the listener was added.
    await this.page.reload()
    await this.page.getByRole('navigation', { name: 'Views' }).waitFor()
    await this.meter.waitForQuiet()
  }

  /** Loads the console, with the files in the browser's cache, until the inbox shows a ticket. */
  async connect(): Promise<void> {
    await this.page.goto(`${this.site.base}console/`, { waitUntil: 'commit' })
    await this.#shown(this.row('Your inbox', 0))
  }

  /** Starts over with a console that has loaded nothing but the inbox. */
  async reconnect(): Promise<void> {
    await this.page.goto('about:blank')
    await this.connect()
  }

  async show(view: View): Promise<void> {
    await this.page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: view }).click()
    await this.#shown(this.row(view, 0))
  }

  row(view: View, nth: number): Locator {
    const rows = this.page.getByRole('listbox', { name: view }).getByRole('option')
    return rows.filter({ hasText: /Order \d+:/ }).nth(nth)
  }

  /**
   * Finds a row. The returned function clicks it, and waits until the ticket's last email is readable. It uses the mouse,
   * because a locator's checks before its click take several frames that no user waits for.
   */
  async aimAt(view: View, nth: number): Promise<() => Promise<void>> {
    const row = this.row(view, nth)
    const [, number] = /Order (\d+):/.exec(await row.innerText()) ?? []
    await row.scrollIntoViewIfNeeded()
    const box = await row.boundingBox()
    if (!box) throw new Error(`${row} is not shown`)
    return async () => {
      await this.page.mouse.click(box.x + box.width / 2, box.y + box.height / 2)
      await this.waitForEmail(`Parcel ${number}:`)
    }
  }

  waitForEmail(text: string): Promise<void> {
    return this.#shown(this.page.getByRole('log').getByText(text).first())
  }

  /** Like `waitFor`, which backs off to 500 ms between its checks and would blur the times. */
  async #shown(locator: Locator) {
    const deadline = performance.now() + WITHIN_MS
    while (!(await locator.isVisible())) {
      if (performance.now() > deadline) throw new Error(`${locator} is not shown`)
      await new Promise(resolve => setTimeout(resolve, 10))
    }
  }

  /** Calls the API, and returns the body of a response of any type. */
  async download(path: string): Promise<string> {
    const headers = { Authorization: `Bearer ${this.site.token}` }
    const response = await fetch(`${this.site.base}v1/${path}`, { headers })
    if (!response.ok) throw new Error(`GET ${path}: ${response.status} ${await response.text()}`)
    return response.text()
  }

  async sessionOf(number: number): Promise<string> {
    const { tickets } = await this.site.api<{ tickets: { session: string }[] }>('GET', `tickets?number=${number}`)
    if (!tickets[0]) throw new Error(`there is no ticket ${number}`)
    return tickets[0].session
  }

  /** Runs `everdesk` with the site's address and the owner's token. */
  async command(...args: string[]): Promise<void> {
    const env = { ...process.env, EVERDESK_API_KEY: this.site.token }
    await promisify(execFile)(this.#binary, [...args, '--url', `http://127.0.0.1:${this.#port}`], { env })
  }

  /** Puts a known customer's email into the mailbox, and waits until the node has queued it. */
  async receiveEmail(): Promise<void> {
    const number = this.size.tickets * 2 + ++this.#emailCount
    const head = [
      `From: ${addressOf(1 + this.texts.below(this.size.tickets / 2))}`,
      `To: ${MAILBOX}`,
      `Subject: Order ${number}: ${this.texts.text(3)}`,
      `Message-ID: <${number}@home.example>`,
    ]
    const queue = this.page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'Queue' })
    const before = await queue.innerText()
    this.imap.receive([...head, '', `Parcel ${number}: ${this.texts.text()}`, ''].join('\r\n'))
    await until('the email is queued', WITHIN_MS, async () => (await queue.innerText()) !== before)
  }
}

/** An automation rule that labels the conversations with this word. */
export const rule = (word: string) => ({
  trigger: 'visitor_message',
  when: [{ fact: 'text', contains: word }],
  actions: [{ label: 'automated' }],
})
