// A test fixture: one or more real nodes behind a proxy, an owner named Fern, a shop page and a browser. The nodes
// serve the pages.
import type { Browser, FrameLocator, Page } from 'playwright-core'
import { Chat } from '../protocol/chat.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { memoryStore } from '../protocol/store.ts'
import { launch } from './browser.ts'
import { Cluster, PASSWORD, until } from './cluster.ts'
import { TestProxy } from './proxy.ts'
import './socket.ts'

export const WITHIN_MS = 15_000

export interface Customer {
  name: string
  session: string
  chat: Chat
}

export class TestSite {
  cluster!: Cluster
  proxy!: TestProxy
  browser!: Browser
  token = ''
  #chats: Chat[] = []

  async start(nodes = 1, flags: readonly string[] = [], binary?: string): Promise<void> {
    this.cluster = await Cluster.start(nodes, flags, binary)
    this.token = await this.cluster.agent('fern', 'owner')
    this.proxy = await TestProxy.start('/desk/')
    this.proxy.nodes = this.cluster.nodes.map(({ port }) => port)
    this.addShopPage('/')
    this.browser = await launch()
  }

  async stop(): Promise<void> {
    for (const chat of this.#chats) chat.stop()
    await this.browser?.close()
    this.proxy?.stop()
    await this.cluster?.stop()
  }

  get base(): string {
    return `${this.proxy.origin}/desk/`
  }

  addShopPage(path: string, html = '', commands = ''): void {
    this.proxy.pages[path] = {
      body: `<!doctype html><title>Shop</title>${html}
        <script>window.$everdesk=[["boot",{site:"demo"}],${commands}]</script>
        <script async src="${this.base}widget.js"></script>`,
    }
  }

  /** Calls the site's API as the owner. Like a client, it retries a read that gets 503 during a leader change. */
  async api<T>(method: string, path: string, body?: unknown): Promise<T> {
    const send = () =>
      fetch(`${this.base}v1/${path}`, {
        method,
        headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${this.token}` },
        ...(body !== undefined && { body: JSON.stringify(body) }),
      })
    let response = await send()
    if (method === 'GET' && response.status === 503) {
      response = await until(`${path} is available`, WITHIN_MS, async () => {
        const retry = await send()
        return retry.status === 503 ? undefined : retry
      })
    }
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`)
    return (response.status === 204 ? undefined : await response.json()) as T
  }

  /** The agents' messages and notes in a session, as "kind: text [file]". */
  async sentTo(session: string): Promise<string[]> {
    const { events } = await this.api<{ events: SessionEvent[] }>('GET', `conversations/${session}/events?limit=200`)
    return events
      .filter(({ kind, from }) => from?.kind === 'agent' && (kind === 'message' || kind === 'note'))
      .map(
        ({ kind, text = '', attachments = [] }) =>
          `${kind}: ${text}${attachments.map(({ name }) => ` [${name}]`).join('')}`,
      )
  }

  /** A new customer starts a conversation. */
  async customer(name: string): Promise<Customer> {
    const chat = new Chat({ base: this.base, site: 'demo', store: memoryStore() })
    this.#chats.push(chat)
    chat.about({ name })
    await chat.start()
    chat.send('Hello')
    await until(`${name} has written`, WITHIN_MS, () => chat.state.items[0]?.seq)
    return { name, chat, session: chat.state.visitor?.session ?? '' }
  }

  /** Opens a page in a new browser profile. */
  async open(path: string): Promise<Page> {
    const context = await this.browser.newContext({ viewport: { width: 1366, height: 768 }, locale: 'en-US' })
    context.setDefaultTimeout(WITHIN_MS)
    const page = await context.newPage()
    await page.goto(this.proxy.origin + path)
    return page
  }

  async logIn(path = '/desk/console/', name = 'fern', prepare?: () => void): Promise<Page> {
    const page = await this.open(path)
    if (prepare) await page.evaluate(prepare)
    await page.getByLabel('Site').fill('demo')
    await page.getByLabel('Username').fill(name)
    await page.getByLabel('Password').fill(PASSWORD)
    await page.keyboard.press('Enter')
    await page.getByRole('navigation').first().waitFor()
    return page
  }
}

/** The panel may still be open from the previous page. */
export async function openWidget(page: Page): Promise<FrameLocator> {
  const bubble = page.getByRole('button', { name: /(Open|Close) chat/ })
  if ((await bubble.getAttribute('aria-expanded')) === 'false') await bubble.click()
  return page.frameLocator('iframe')
}

/** Opens the widget at the composer of a new conversation. */
export async function startConversation(page: Page): Promise<FrameLocator> {
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  return panel
}

/** Saves the open dialog of an admin page, and waits until it closes. */
export async function saveDialog(admin: Page): Promise<void> {
  await admin.getByRole('dialog').getByRole('button', { name: 'Save' }).click()
  await admin.getByRole('dialog').waitFor({ state: 'detached' })
}

export async function writeInWidget(panel: FrameLocator, text: string): Promise<void> {
  const field = panel.getByRole('textbox', { name: 'Write a message' })
  await field.fill(text)
  await field.press('Enter')
}

/** Drops or pastes a small file on the composer of the console. */
export function attachFile(page: Page, how: 'drop' | 'paste', name: string): Promise<void> {
  return page.evaluate(
    ([how, name]) => {
      const data = new DataTransfer()
      data.items.add(new File(['1'], name, { type: 'text/plain' }))
      const init = { bubbles: true, cancelable: true, dataTransfer: data, clipboardData: data }
      const event = how === 'drop' ? new DragEvent(how, init) : new ClipboardEvent(how, init)
      document.querySelector('.composer textarea')?.dispatchEvent(event)
    },
    [how, name] as const,
  )
}
