// An agent's console in the mail story. The selectors that several steps need are here.
import type { Locator, Page } from 'playwright-core'
import type { SiteResponse } from '../../api/schemas.ts'
import { SiteApi } from '../../api/site-api.ts'
import type { InboxPage } from '../../api/types.ts'
import { until } from '../cluster.ts'
import { replyField } from '../desk.ts'
import { type MailWorld, SLOW } from './mail-world.ts'

type View = 'Your inbox' | 'Queue' | 'All open'

export class MailAgent {
  page: Page
  #world: MailWorld

  constructor(page: Page, world: MailWorld) {
    this.page = page
    this.#world = world
  }

  get main(): Locator {
    return this.page.getByRole('main')
  }

  get rows(): Locator {
    return this.page.locator('.options .row:not(.done)')
  }

  /** The session of the open conversation. */
  get session(): string {
    return decodeURIComponent(new URL(this.page.url()).hash.split('/')[1] ?? '')
  }

  button(name: string): Locator {
    return this.main.getByRole('button', { name, exact: true })
  }

  /** The emails of the open conversation that contain `text`. */
  card(text: string): Locator {
    return this.page.locator('.is-email').filter({ hasText: text })
  }

  /** The side conversation with this address, inside the open ticket. */
  side(address: string): Locator {
    return this.main.getByRole('list', { name: `Side conversation with ${address}` })
  }

  /** The first address in To and in Cc of the reply. */
  recipients(): Promise<string[]> {
    return this.page.locator('.envelope-summary bdi').allTextContents()
  }

  #view(name: View): Locator {
    return this.page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name })
  }

  /** The number that the sidebar shows for a view. */
  async count(view: View): Promise<number> {
    return Number(/\d+/.exec(await this.#view(view).innerText())?.[0] ?? 0)
  }

  async show(view: View): Promise<void> {
    await this.#view(view).click()
    await this.page.getByRole('listbox', { name: view }).waitFor(SLOW)
  }

  /** Calls the API with this console's login. */
  async api(): Promise<SiteApi> {
    const { token } = JSON.parse(await this.page.evaluate(() => localStorage.getItem('everdesk.console') ?? '{}'))
    return new SiteApi([`${new URL(this.page.url()).origin}/`], token, () => {})
  }

  /** All of the site's tickets, from the API. */
  async tickets(): Promise<readonly SiteResponse<'TicketView'>[]> {
    const api = await this.api()
    const { lines } = await api.get<InboxPage>('inbox?limit=100')
    return (await api.get<SiteResponse<'Tickets'>>(`tickets?sessions=${lines.map(line => line.session)}`)).tickets
  }

  /** Scrolls through a list until it has the ticket's row. A list renders only its visible rows. */
  async find(subject: string, view: View): Promise<Locator> {
    await this.show(view)
    // A row gets its subject later, so it is found by its session.
    const { session } = await until(`"${subject}" has arrived`, SLOW.timeout, async () => {
      await this.page.waitForTimeout(500)
      return (await this.tickets().catch(() => [])).find(ticket => ticket.subject === subject)
    })
    const row = this.rows.and(this.page.locator(`#row-${session}`))
    await until(`"${subject}" is in ${view}`, SLOW.timeout, async () => {
      if (await row.count()) return true
      await this.page.locator('.rows').evaluate(list => {
        const isAtEnd = list.scrollTop + list.clientHeight >= list.scrollHeight - 1
        list.scrollTop = isAtEnd ? 0 : list.scrollTop + list.clientHeight
      })
      await this.page.waitForTimeout(250)
      return false
    })
    return row
  }

  async open(subject: string, view: View = 'Queue'): Promise<void> {
    const row = await this.find(subject, view)
    // The list does not reorder while the pointer is over it.
    await row.hover()
    await row.click()
    await this.main.getByRole('heading', { name: subject }).waitFor()
    await this.page.locator('.envelope').waitFor({ state: 'attached', ...SLOW })
  }

  /** Sends a reply, and waits until it is stored. */
  async reply(text: string): Promise<void> {
    await replyField(this.page).fill(this.#world.track(text))
    await replyField(this.page).press('Control+Enter')
    await this.card(text.replaceAll('**', '')).getByRole('button', { name: 'Undo' }).waitFor()
  }

  async note(text: string): Promise<void> {
    await this.button('Note').click()
    await this.page.locator('.composer textarea').fill(this.#world.track(text))
    await this.button('Add note').click()
    await this.main.getByRole('log').getByText(text).waitFor()
    await this.page.locator('.email-composer').getByRole('button', { name: 'Reply' }).click()
  }

  async addCc(address: string): Promise<void> {
    await this.page.locator('.envelope-summary').click()
    const field = this.page.locator('.envelope').getByRole('textbox', { name: 'Cc', exact: true })
    await field.fill(address)
    await field.press('Enter')
  }

  /** Forwards the email that contains `text`, with a comment above it. */
  async forward(text: string, to: string, comment: string): Promise<void> {
    await this.card(text).getByRole('button', { name: 'Forward' }).click()
    const composer = this.main.locator('.side-composer')
    await composer.getByLabel('To', { exact: true }).fill(to)
    await composer.getByPlaceholder('Add a message').fill(this.#world.track(comment))
    await composer.getByRole('region', { name: 'Messages to forward' }).getByText(text).waitFor()
    await composer.getByRole('button', { name: 'Send' }).click()
    await this.side(to).getByRole('button', { name: 'Undo' }).waitFor()
  }

  async setStatus(status: 'Online' | 'Away'): Promise<void> {
    const menu = this.page.locator('.current-user')
    await menu.click()
    await this.page.getByRole('menuitemradio', { name: status }).click()
    await menu.getByText(status).waitFor()
  }
}
