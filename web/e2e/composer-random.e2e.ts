// An agent types, clicks, pastes, drops and switches at random while conversations arrive and end. Every word and file
// is tagged with the customer and the message kind that the agent last chose, and must not be stored anywhere else.
// Run more with `SEEDS=50`, or repeat one with `SEED=17`. A seed fixes the actions, but not their timing.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { seededRandom } from '../protocol/testing/random.ts'
import { until } from './cluster.ts'
import { attachFile, type Customer, TestSite, WITHIN_MS } from './test-site.ts'

const { SEED, SEEDS = 2 } = process.env
const seeds = SEED ? [Number(SEED)] : Array.from({ length: Number(SEEDS) }, (_, at) => at + 1)
const STEPS = 100
const OPEN_MAX = 4

const site = new TestSite()
let page: Page

beforeAll(async () => {
  await site.start()
  site.proxy.servesDist = true
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
  await site.api('PUT', 'macros/thanks', { actions: [{ say: 'Thank you' }] })
  page = await site.logIn()
})
afterAll(() => site.stop())

class Shift {
  readonly steps: string[] = []
  readonly customers: Customer[] = []
  /** Where each tag may appear, as "customer kind". */
  readonly intended = new Map<string, string>()
  /** How many macros the agent has started from each customer's reply field. */
  readonly macros = new Map<Customer, number>()
  #seed: number
  #random: () => number
  #open: Customer[] = []
  #current!: Customer
  #kind: 'message' | 'note' = 'message'

  constructor(seed: number) {
    this.#seed = seed
    this.#random = seededRandom(seed)
  }

  async run() {
    await this.arrive()
    await this.arrive()
    await this.clickRow()
    const actions = [
      'type',
      'type',
      'send',
      'send',
      'send',
      'enter',
      'clickRow',
      'clickRow',
      'note',
      'reply',
      'drop',
      'pasteFile',
      'pasteText',
      'typeOutside',
      'macro',
      'bold',
      'editNote',
      'arrive',
      'end',
    ] as const
    for (let step = 0; step < STEPS; step++) {
      const action = this.#pick(actions)
      this.steps.push(`${action} (${this.#current.name} ${this.#kind})`)
      await this[action]()
    }
    // The outbox sends in order, so this last note arrives after everything else for this customer.
    await this.note()
    await this.drop()
    await this.send()
    await page.locator('.note').getByText(`tag${this.intended.size}x`).waitFor()
    for (const { chat } of this.#open) chat.endConversation()
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random() * list.length)] as T
  }

  #tag(kind = this.#kind): string {
    const tag = `tag${this.intended.size + 1}x`
    this.intended.set(tag, `${this.#current.name} ${kind}`)
    return tag
  }

  async arrive() {
    if (this.#open.length >= OPEN_MAX) return
    const customer = await site.customer(`Customer ${this.#seed}.${this.customers.length}`)
    this.customers.push(customer)
    this.#open.push(customer)
  }

  /** Does not wait for the console to notice. */
  async end() {
    const customer = this.#pick([this.#current, this.#pick(this.#open)])
    if (this.#open.length < 2 || !this.#open.includes(customer)) return
    this.#open = this.#open.filter(each => each !== customer)
    customer.chat.endConversation()
  }

  /** Only this action reads the composer's mode from the page. Afterward, only the agent's clicks may change it. */
  async clickRow() {
    this.#current = this.#pick(this.#open)
    const row = page.locator(`#row-${this.#current.session}`)
    // When a conversation ends, the list scrolls down to it in "Resolved today". Only visible rows are rendered.
    await until('the row is in view', WITHIN_MS, async () => {
      await page.locator('.rows').evaluate(list => list.scrollTo(0, 0))
      return row.count()
    })
    // Hover first, because the list can reorder until the mouse is over it.
    await row.hover()
    await row.click()
    await page
      .getByRole('main', { name: `Conversation with ${this.#current.name}` })
      .locator('textarea')
      .waitFor()
    this.#kind = (await page.locator('.composer.private').count()) ? 'note' : 'message'
  }

  async note() {
    await page.locator('.composer-modes').getByRole('button', { name: 'Note' }).click()
    this.#kind = 'note'
  }

  /** The button is missing, or about to disappear, once the conversation has ended. */
  async reply() {
    if (!this.#open.includes(this.#current)) return
    await page.locator('.composer-modes').getByRole('button', { name: 'Reply' }).click()
    this.#kind = 'message'
  }

  type = () => page.keyboard.type(`${this.#pick(['Dear', 'here', 'refund', 'no'])} ${this.#tag()} `)
  enter = () => page.keyboard.press('Enter')
  bold = () => page.keyboard.press('Control+b')
  pasteText = () => page.keyboard.insertText(` ${this.#tag()} `)
  pasteFile = () => attachFile(page, 'paste', `${this.#tag()}.txt`)
  drop = () => attachFile(page, 'drop', `${this.#tag()}.txt`)

  async send() {
    await this.type()
    await this.enter()
  }

  async typeOutside() {
    await page.keyboard.press('Escape')
    await page.keyboard.type(`${this.#pick(['Dear customer', 'Here you are', 'every order'])} ${this.#tag()}`)
    await this.enter()
    await page.locator('.composer textarea').click()
  }

  /** Whichever field the composer shows, the new text is for the note. */
  async editNote() {
    const menu = page.getByRole('button', { name: 'Note actions' }).last()
    if ((await menu.count()) === 0) return
    const editor = page.getByRole('textbox', { name: 'Edit note' })
    // A new message scrolls the log, which closes the menu.
    await until('the note is being edited', WITHIN_MS, async () => {
      await menu.evaluate(async (button: HTMLElement) => {
        button.click()
        await new Promise(resolve => setTimeout(resolve))
        button.parentElement?.querySelector<HTMLElement>('[role=menuitem]')?.click()
      })
      return editor.count()
    })
    await editor.pressSequentially(` ${this.#tag('note')}`)
    await page.keyboard.press(this.#pick(['Enter', 'Enter', 'Escape']))
    await editor.waitFor({ state: 'detached' })
    await page.locator('.composer textarea').click()
  }

  async macro() {
    if (this.#kind === 'message') this.macros.set(this.#current, (this.macros.get(this.#current) ?? 0) + 1)
    await page.locator('.composer textarea').fill('\\thanks')
    await this.enter()
  }
}

test.each(seeds)('everything sent has the intended recipient and kind (seed %i)', async seed => {
  const shift = new Shift(seed)
  const failure = await shift.run().catch((error: Error) => error)
  await expect.poll(() => page.getByText('Sending').count()).toBe(0)
  const wrong: string[] = []
  const seen = new Set<string>()
  const kinds = new Set<string>()
  for (const customer of shift.customers) {
    const sent = await site.sentTo(customer.session)
    for (const line of sent) {
      const kind = line.slice(0, line.indexOf(':'))
      kinds.add(kind)
      if (kind === 'note' && line.endsWith('.txt]')) kinds.add('note with a file')
      for (const tag of line.match(/tag\d+x/g) ?? []) {
        const intended = shift.intended.get(tag)
        if (intended !== `${customer.name} ${kind}`)
          wrong.push(`meant for ${intended}, sent to ${customer.name} ${line}`)
        if (seen.has(tag)) wrong.push(`sent twice: ${tag}`)
        seen.add(tag)
      }
    }
    const macros = sent.filter(line => line === 'message: Thank you').length
    if (macros > (shift.macros.get(customer) ?? 0)) wrong.push(`a macro ran from a note about ${customer.name}`)
  }
  expect(wrong, shift.steps.join(', ')).toEqual([])
  expect(failure?.message, shift.steps.slice(-10).join(', ')).toBeUndefined()
  expect([...kinds].sort()).toEqual(['message', 'note', 'note with a file'])
})
