// A new cluster and a browser in one language. Controls are found by their keys in ui/words.
import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Browser, BrowserContext, FrameLocator, Locator, Page } from 'playwright-core'
import { SiteApi } from '../api/site-api.ts'
import { launch } from '../e2e/browser.ts'
import { Cluster, type Node, PASSWORD, SHARDED, until } from '../e2e/cluster.ts'
import '../e2e/socket.ts'
import { Chat } from '../protocol/chat.ts'
import { memoryStore } from '../protocol/store.ts'
import { adminBotsEn } from '../ui/words/admin-bots-en.ts'
import { adminBotsZhCN } from '../ui/words/admin-bots-zh-CN.ts'
import { adminEn } from '../ui/words/admin-en.ts'
import { adminSystemsEn } from '../ui/words/admin-systems-en.ts'
import { adminSystemsZhCN } from '../ui/words/admin-systems-zh-CN.ts'
import { adminZhCN } from '../ui/words/admin-zh-CN.ts'
import { clusterEn } from '../ui/words/cluster-en.ts'
import { clusterZhCN } from '../ui/words/cluster-zh-CN.ts'
import { conditionsEn } from '../ui/words/conditions-en.ts'
import { conditionsZhCN } from '../ui/words/conditions-zh-CN.ts'
import { consoleEn } from '../ui/words/console-en.ts'
import { consoleZhCN } from '../ui/words/console-zh-CN.ts'
import { dialogsEn } from '../ui/words/dialogs-en.ts'
import { dialogsZhCN } from '../ui/words/dialogs-zh-CN.ts'
import { emailCardsEn } from '../ui/words/email-cards-en.ts'
import { emailCardsZhCN } from '../ui/words/email-cards-zh-CN.ts'
import { en } from '../ui/words/en.ts'
import { signInEn } from '../ui/words/sign-in-en.ts'
import { signInZhCN } from '../ui/words/sign-in-zh-CN.ts'
import { zhCN } from '../ui/words/zh-CN.ts'
import { createTranslator, type Language, type Translator } from '../ui/words.ts'
import { shops } from './shop.ts'

const IMAGES = resolve(import.meta.dirname, '../../docs/images')
const TIMEOUT_MS = 15_000
const SIGNED = new Intl.NumberFormat('en', { signDisplay: 'always' })
/** The time zone in which it is now about 2 PM. */
const AFTERNOON_TIME_ZONE = `Etc/GMT${SIGNED.format(new Date().getUTCHours() - 14)}`
const WORDS = {
  en: {
    ...clusterEn,
    ...conditionsEn,
    ...en,
    ...consoleEn,
    ...dialogsEn,
    ...signInEn,
    ...adminEn,
    ...adminSystemsEn,
    ...adminBotsEn,
    ...emailCardsEn,
  },
  'zh-CN': {
    ...clusterZhCN,
    ...conditionsZhCN,
    ...zhCN,
    ...consoleZhCN,
    ...dialogsZhCN,
    ...signInZhCN,
    ...adminZhCN,
    ...adminSystemsZhCN,
    ...adminBotsZhCN,
    ...emailCardsZhCN,
  },
}

type Key = keyof typeof WORDS.en
type Scope = Page | Locator | FrameLocator

export class Studio {
  readonly language: Language
  readonly t: Translator<Key>
  readonly shop: typeof shops.en
  readonly cluster: Cluster
  #browser: Browser
  #chats: Chat[] = []

  private constructor(language: Language, cluster: Cluster, browser: Browser) {
    this.language = language
    this.t = createTranslator<Key>(WORDS[language], language)
    this.shop = shops[language]
    this.cluster = cluster
    this.#browser = browser
  }

  static async run(
    language: Language,
    nodes: number,
    steps: (studio: Studio) => Promise<void>,
    flags: readonly string[] = [],
  ): Promise<void> {
    const browser = await launch()
    let studio: Studio | undefined
    try {
      studio = new Studio(language, await Cluster.start(nodes, [...SHARDED, ...flags]), browser)
      await steps(studio)
    } finally {
      if (studio) for (const chat of studio.#chats) chat.stop()
      await browser.close()
      await studio?.cluster.stop()
    }
  }

  node(index: number): Node {
    const node = this.cluster.nodes[index]
    if (!node) throw new Error(`there is no node ${index + 1}`)
    return node
  }

  url(path: string): string {
    return `http://127.0.0.1:${this.node(0).port}/${path}`
  }

  /** Reads a file that a node writes on its first start if it has no terminal. */
  secret(file: 'setup-link' | 'admin-password'): Promise<string> {
    const path = join(this.node(0).data, file)
    return until(`${file} exists`, TIMEOUT_MS, () => (existsSync(path) ? readFileSync(path, 'utf8').trim() : null))
  }

  /** Opens a tab, by default in a new browser profile. */
  async open(url: string, profile?: BrowserContext): Promise<Page> {
    const { locale } = this.shop
    const options = {
      locale,
      timezoneId: AFTERNOON_TIME_ZONE,
      viewport: { width: 1200, height: 720 },
      reducedMotion: 'reduce',
    } as const
    const page = await (profile ?? (await this.#browser.newContext(options))).newPage()
    page.setDefaultTimeout(TIMEOUT_MS)
    await page.goto(url)
    return page
  }

  async signIn(page: Page, username: string): Promise<void> {
    await this.field(page, 'sign_in.site').fill('demo')
    await this.field(page, 'sign_in.name').fill(username)
    await this.field(page, 'sign_in.password').fill(PASSWORD)
    await page.keyboard.press('Enter')
  }

  /** Starts a conversation in the demo shop, whose widget asks for the visitor's name. */
  async askInWidget(name: string, text: string): Promise<{ shop: Page; widget: FrameLocator }> {
    const shop = await this.open(this.url('demo/'))
    const widget = shop.frameLocator('iframe')
    await this.click(shop, 'bubble.open')
    await this.click(widget, 'home.start')
    await widget.getByLabel(this.t('form.name')).fill(name)
    await widget.locator('textarea').fill(text)
    await this.click(widget, 'form.submit')
    return { shop, widget }
  }

  /** New clusters have a bot in the demo shop, but most guides show agents. `owner` is signed in. */
  async turnOffBots(owner: Page): Promise<void> {
    const { token } = JSON.parse(await owner.evaluate(() => localStorage.getItem('everdesk.console') ?? '{}'))
    const api = new SiteApi([this.url('')], token, () => {})
    const { bots } = await api.get<{ bots: { name: string }[] }>('bots')
    for (const { name } of bots) await api.write('PUT', `bots/${name}`, { on: false })
  }

  /** Starts a conversation without a browser. */
  async customer([name, text]: readonly [string, string]): Promise<Chat> {
    const chat = new Chat({ base: this.url(''), site: 'demo', locale: this.shop.locale, store: memoryStore() })
    this.#chats.push(chat)
    chat.about({ name })
    await chat.start()
    chat.send(text)
    await until(`${name} has written`, TIMEOUT_MS, () => chat.state.items[0]?.seq)
    return chat
  }

  field(scope: Scope, key: Key, placeholders?: Record<string, string | number>): Locator {
    return scope.getByLabel(this.t(key, placeholders), { exact: true })
  }

  click(scope: Scope, key: Key, role: 'button' | 'link' | 'menuitem' | 'option' = 'button'): Promise<void> {
    return scope
      .getByRole(role, { name: this.t(key), exact: role === 'link' })
      .first()
      .click()
  }

  see(scope: Scope, key: Key, placeholders?: Record<string, string | number>): Promise<void> {
    return scope.getByText(this.t(key, placeholders)).filter({ visible: true }).first().waitFor()
  }

  /** Saves a page, or one element of it. */
  async save(name: string, target: Page | Locator): Promise<void> {
    await this.#capture(target, join(IMAGES, this.language, `${name}.png`))
  }

  /** Saves the widget and the console side by side. */
  async savePair(name: string, shop: Page, consolePage: Page): Promise<void> {
    // In a window this narrow, the widget fills the page.
    await shop.setViewportSize({ width: 400, height: 720 })
    const images = [await this.#capture(shop), await this.#capture(consolePage)]
    const page = await this.open('about:blank')
    await page.setViewportSize({ width: 2000, height: 1000 })
    await page.setContent(`<style>
      main { display: inline-flex; gap: 20px; padding: 20px; background: #e6e9e7 }
      img { border-radius: 10px; outline: 1px solid #c5cbc7 }
    </style><main>${images.map(png => `<img src="data:image/png;base64,${png.toString('base64')}">`).join('')}</main>`)
    await this.save(name, page.locator('main'))
    await page.context().close()
  }

  async #capture(target: Page | Locator, path?: string): Promise<Buffer> {
    const page = 'page' in target ? target.page() : target
    await page.mouse.move(0, 0)
    // Read receipts, counters and previews update a moment after the step itself.
    await page.waitForTimeout(1200)
    await page.evaluate(replaceTexts, this.#documentedPorts())
    return target.screenshot({ animations: 'disabled', ...(path && { path }) })
  }

  /** The nodes listen on free ports, but the images show those of `make run` and `make run3`. */
  #documentedPorts(): [string, string][] {
    return this.cluster.nodes.flatMap(({ port, peer, admin }, index, all): [string, string][] => {
      const n = all.length === 1 ? 0 : index + 1
      return [
        [`:${port}`, `:808${n}`],
        [`:${peer}`, `:708${n}`],
        [`:${admin}`, `:908${n}`],
      ]
    })
  }
}

/** Runs in the browser. */
function replaceTexts(pairs: [string, string][]): void {
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
  while (texts.nextNode()) {
    const text = texts.currentNode as Text
    for (const [from, to] of pairs) if (text.data.includes(from)) text.data = text.data.replaceAll(from, to)
  }
}

export const composer = (consolePage: Page): Locator => consolePage.locator('.composer textarea')

/** Sends a message, and waits until the other side shows it. */
export async function send(field: Locator, text: string, receiver: Scope): Promise<void> {
  await field.fill(text)
  await field.press('Enter')
  await receiver.getByText(text).first().waitFor()
}

/** Opens the conversation that contains `text`. `preview` is what its row shows; empty matches the only row. */
export async function select(consolePage: Page, text: string, preview = text): Promise<void> {
  const row = consolePage.getByRole('option').filter({ hasText: preview })
  // The list does not reorder while the pointer is over it.
  await row.hover()
  await row.click()
  await consolePage.getByRole('main').getByText(text).first().waitFor()
}
