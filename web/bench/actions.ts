// The everyday actions that `make bench-requests` measures. Add a row for each new feature.
// A console action may use only what a user sees, so that it works with any build, whichever requests that sends.
import { join } from 'node:path'
import { until } from '../e2e/cluster.ts'
import { replyField } from '../e2e/desk.ts'
import { addressOf, LONG_THREAD, RARE_LABEL } from './history.ts'
import { rule, type Shop, WITHIN_MS } from './shop.ts'

/** One repetition of an action. */
export interface Step {
  /** Not measured. Steps without it run several times in a row. */
  prepare?: () => Promise<unknown>
  /** Must wait for the result, and throw if there is none. */
  run: () => Promise<unknown>
  /** For exports and the like, whose cost is divided by their rows. */
  rows?: number
}

export interface Action {
  name: string
  /** Returns the `nth` repetition, from 0. It is not measured, so it can look up what the step needs. */
  step: (shop: Shop, nth: number) => Step | Promise<Step>
  /** The agent whose console is open, or `null` for no console. Default: fern. */
  agent?: string | null
  /** The action changes data, so the background work after it counts too. */
  writes?: boolean
  /** The action runs once, without a warm-up. */
  once?: boolean
  /** Simulates this round-trip time. The action is then judged by its duration, and not by its CPU time. */
  roundTripMs?: number
  /** The highest acceptable ratio to another build, and the goal. */
  targets?: [number, number]
}

export const CONNECT = 'Console: connect'
export const CONNECT_FEW = 'Console: connect with few tickets'

/** The rows at the top of a list that repetitions take turns with. */
const ROWS = 9

const connect = (shop: Shop): Step => ({ prepare: () => shop.page.goto('about:blank'), run: () => shop.connect() })

/** Opens a ticket that this console has not loaded. */
async function openTicket(shop: Shop, nth: number): Promise<Step> {
  if (nth % ROWS === 0) {
    await shop.reconnect()
    await shop.show('Queue')
  }
  await shop.meter.waitForQuiet()
  return { prepare: async () => {}, run: await shop.aimAt('Queue', 1 + (nth % ROWS)) }
}

/** Prepares a text in one of the agent's own tickets, and sends it with `send`. */
const compose = (shop: Shop, nth: number, send: (text: string) => Promise<unknown>): Step => {
  const text = `Answer ${shop.texts.text()}`
  return {
    prepare: async () => {
      await shop.show('Your inbox')
      // The inbox can sort its rows again until it has loaded.
      await shop.meter.waitForQuiet()
      const open = await shop.aimAt('Your inbox', nth % ROWS)
      await open()
    },
    run: async () => {
      await replyField(shop.page).fill(text)
      await send(text)
    },
  }
}

const get =
  (path: (shop: Shop, nth: number) => string | Promise<string>, rows?: (shop: Shop) => number) =>
  async (shop: Shop, nth: number): Promise<Step> => {
    const resolved = await path(shop, nth)
    return { run: () => shop.download(resolved), rows: rows?.(shop) }
  }

/** A word that is in a tenth to a third of the tickets. */
const commonWord = (shop: Shop, nth: number) => shop.texts.word(20 + (nth % 45))
const knownAddress = (shop: Shop, nth: number) => addressOf(1 + (nth % Math.floor(shop.size.tickets / 4)))
const lastMonth = () => `from=${day(-30)}&to=${day(1)}`
const day = (offset: number) => new Date(Date.now() + offset * 86_400_000).toISOString().slice(0, 10)
const frequentCustomer = async (shop: Shop) => `customers/${await shop.sessionOf(LONG_THREAD)}`

/** The path of a queued ticket. Those in the older half are neither the frequent customer's nor an agent's. */
const queuedTicket = async (shop: Shop, nth: number) =>
  `conversations/${await shop.sessionOf(LONG_THREAD + 1 + (nth % Math.floor(shop.size.tickets / 2 - 1)))}`

const postToTicket =
  (route: string, body: (shop: Shop) => object) =>
  async (shop: Shop, nth: number): Promise<Step> => {
    const path = `${await queuedTicket(shop, nth)}/${route}`
    const sent = body(shop)
    return { run: () => shop.site.api('POST', path, sent) }
  }

/** Searches until a page has the customer, because an empty page need not be the last. */
async function findByName(shop: Shop, name: string): Promise<void> {
  const query = new URLSearchParams({ q: name })
  for (;;) {
    const page = await shop.site.api<{ customers: { name: string | null }[]; next: string | null }>(
      'GET',
      `customers?${query}`,
    )
    if (page.customers.some(customer => customer.name?.startsWith(`${name} `))) return
    if (!page.next) throw new Error(`${name} is not found`)
    query.set('after', page.next)
  }
}

const CONSOLE_READS: Action[] = [
  { name: CONNECT_FEW, agent: 'alder', step: connect },
  { name: CONNECT, step: connect },
  { name: 'Console: until the inbox is usable', roundTripMs: 80, targets: [0.6, 0.4], step: connect },
  {
    name: 'Console: click on the queue',
    targets: [0.3, 0.15],
    step: shop => ({ prepare: () => shop.show('Your inbox'), run: () => shop.show('Queue') }),
  },
  {
    name: 'Console: click on your inbox',
    step: shop => ({ prepare: () => shop.show('Queue'), run: () => shop.show('Your inbox') }),
  },
  { name: 'Console: open a ticket', targets: [0.6, 0.3], step: openTicket },
  { name: 'Console: until a ticket is readable', roundTripMs: 80, targets: [0.6, 0.4], step: openTicket },
  {
    name: 'Console: open a long thread',
    step: async shop => {
      const session = await shop.sessionOf(LONG_THREAD)
      return {
        prepare: async () => {
          await shop.reconnect()
          await shop.show('All open')
        },
        run: async () => {
          await shop.page.goto(`${shop.site.base}console/#all/${session}`)
          await shop.waitForEmail(`Parcel ${LONG_THREAD}:`)
        },
      }
    },
  },
  {
    name: 'Console: search',
    targets: [0.3, 0.15],
    step: (shop, nth) => ({
      prepare: () => shop.show('Your inbox'),
      run: async () => {
        const word = commonWord(shop, nth)
        await shop.page.keyboard.press('Control+k')
        await shop.page.getByRole('combobox').fill(word)
        await shop.page.getByRole('option', { name: 'See all results' }).click()
        await shop.page.getByRole('dialog').waitFor({ state: 'hidden' })
        // The inbox's rows can have the word too. A row that matches by its customer's name has no highlighted snippet.
        const results = shop.page.locator('[role="listbox"]:not([aria-label*="Your inbox"])')
        await results.getByRole('option').filter({ hasText: word }).first().waitFor()
      },
    }),
  },
  {
    name: 'Console: list the customers',
    step: shop => ({
      prepare: () => shop.reconnect(),
      run: async () => {
        await shop.page.goto(`${shop.site.base}console/#customers`)
        await shop.page.getByText('Showing 1–').waitFor()
      },
    }),
  },
]

/** No console is open during these, because its periodic requests would add noise. */
const API_CALLS: Action[] = [
  { name: 'REST: list tickets', step: get(() => 'tickets') },
  { name: 'REST: count conversations', step: get(() => 'inbox/counts') },
  { name: 'REST: list customers', step: get(() => 'customers') },
  { name: 'REST: search customers', step: get((shop, nth) => `customers?q=${knownAddress(shop, nth)}`) },
  {
    name: 'REST: search customers by name',
    step: (shop, nth) => {
      // The highest numbers are part of no other name.
      const customer = Math.floor(shop.size.tickets / 2) - (nth % Math.floor(shop.size.tickets / 8))
      return { run: () => findByName(shop, `Buyer ${customer}`) }
    },
  },
  { name: 'REST: search messages', step: get((shop, nth) => `search?q=${commonWord(shop, nth)}`) },
  {
    name: 'REST: search with a rare label',
    step: get((shop, nth) => `search?q=${commonWord(shop, nth)}&label=${RARE_LABEL}`),
  },
  { name: 'REST: report', step: get(() => `reports/summary?${lastMonth()}`) },
  { name: "REST: a frequent customer's profile", step: get(async shop => `${await frequentCustomer(shop)}/profile`) },
  { name: "REST: a frequent customer's timeline", step: get(async shop => `${await frequentCustomer(shop)}/timeline`) },
  {
    name: 'REST: preview a rule',
    step: (shop, nth) => ({ run: () => shop.site.api('POST', 'automation-preview', rule(commonWord(shop, nth))) }),
  },
  {
    name: 'REST: transcript of a long thread',
    step: get(
      async shop => `conversations/${await shop.sessionOf(LONG_THREAD)}/transcript`,
      shop => shop.size.threadEmails,
    ),
  },
  {
    name: 'REST: export a frequent customer',
    once: true,
    step: get(
      async shop => `${await frequentCustomer(shop)}/export/zip`,
      shop => shop.size.frequentTickets,
    ),
  },
  {
    name: 'REST: export conversations as CSV',
    once: true,
    step: get(
      () => `reports/conversations?${lastMonth()}`,
      shop => shop.size.tickets,
    ),
  },
  {
    name: 'CLI: export the site',
    once: true,
    step: shop => ({ run: () => shop.command('export', join(shop.dir, 'export')), rows: shop.size.tickets }),
  },
  {
    name: 'CLI: list the sites',
    step: shop => ({ run: async () => shop.site.cluster.admin('sites', 'list') }),
  },
  {
    name: 'REST: create a ticket',
    writes: true,
    step: (shop, nth) => {
      const ticket = {
        customer: { email: knownAddress(shop, nth) },
        subject: shop.texts.text(3),
        text: shop.texts.text(),
      }
      return { run: () => shop.site.api('POST', 'tickets', ticket) }
    },
  },
  { name: 'REST: add a label', writes: true, step: postToTicket('events', () => ({ label: { label: 'checked' } })) },
  {
    name: 'REST: add a note',
    writes: true,
    step: postToTicket('events', shop => ({ note: { text: shop.texts.text() } })),
  },
  {
    name: 'REST: assign a ticket',
    writes: true,
    step: postToTicket('transfer', () => ({ agent: 'alder', force: true })),
  },
  {
    name: 'REST: snooze a ticket',
    writes: true,
    step: async (shop, nth) => {
      // Only its owner can snooze a ticket. Fern takes one for this, so that her inbox stays as it is.
      const ticket = await queuedTicket(shop, nth)
      await shop.site.api('POST', `${ticket}/transfer`, { agent: 'fern', force: true })
      await shop.meter.waitForQuiet()
      const snooze = { conversation: 1, until: Date.now() + 86_400_000 }
      return { run: () => shop.site.api('POST', `${ticket}/events`, { snooze }) }
    },
  },
  {
    name: 'REST: rename a frequent customer',
    writes: true,
    step: async (shop, nth) => {
      const customer = await frequentCustomer(shop)
      // Each ticket stores a copy of the name, so that its shard can list and search it alone.
      return { run: () => shop.site.api('PUT', customer, { name: `Regular ${nth}` }), rows: shop.size.frequentTickets }
    },
  },
  {
    name: 'REST: erase a frequent customer',
    writes: true,
    once: true,
    step: async shop => {
      const customer = await frequentCustomer(shop)
      return { run: () => shop.site.api('DELETE', customer), rows: shop.size.frequentTickets }
    },
  },
]

const EMAILS: Action[] = [
  {
    name: 'IMAP: take in an email',
    writes: true,
    targets: [0.6, 0.3],
    step: (shop, nth) => ({
      prepare: async () => nth === 0 && shop.reconnect(),
      run: () => shop.receiveEmail(),
    }),
  },
  {
    name: 'Console: send a reply',
    writes: true,
    targets: [0.6, 0.3],
    step: (shop, nth) =>
      compose(shop, nth, async text => {
        await replyField(shop.page).press('Control+Enter')
        await shop.waitForEmail(text)
        await shop.page.getByRole('log').getByRole('button', { name: 'Undo' }).first().waitFor()
      }),
  },
  {
    name: 'Console: send and resolve',
    writes: true,
    step: shop =>
      compose(shop, 0, async () => {
        const ticket = shop.page.url()
        await shop.page.getByRole('button', { name: 'Send and resolve' }).click()
        await until('the next ticket opens', WITHIN_MS, () => shop.page.url() !== ticket)
      }),
  },
]

/** They run in this order. Replies come last, because their emails are sent half a minute later. */
export const ACTIONS: Action[] = [...CONSOLE_READS, ...API_CALLS.map(call => ({ ...call, agent: null })), ...EMAILS]
