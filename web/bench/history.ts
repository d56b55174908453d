// Generates a shop's tickets, as a directory for `everdesk import`. A seed and a size decide everything but the dates.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { seededRandom } from '../protocol/testing/random.ts'

const VOCABULARY = 5000
const SPAN_MS = 20 * 86_400_000
const COMMON_LABELS = ['billing', 'delivery', 'refund']
/** Five tickets have this label at every size, and a filtered search must find them among all others. */
export const RARE_LABEL = 'legal'
const RARE_TICKETS = 5
/** The number of the ticket with the long thread. It belongs to the frequent customer. */
export const LONG_THREAD = 1

/** How much a site has of everything. */
export interface Size {
  /** All are open. Those without an owner are queued. */
  tickets: number
  /** The tickets of Fern, whose console is measured. */
  owned: number
  /** The tickets of Alder, whose inbox is small at every size. */
  fewOwned: number
  threadEmails: number
  frequentTickets: number
  rules: number
}

export function sizeOf(usualTickets: number, factor: number): Size {
  const part = (divisor: number) => Math.ceil(usualTickets / divisor)
  return {
    tickets: usualTickets * factor,
    owned: part(10) * factor,
    fewOwned: part(100),
    threadEmails: part(40) * factor,
    frequentTickets: part(40) * factor,
    rules: Math.min(part(400), 5) * factor,
  }
}

/** Made-up words. As in real text, a few are common and most are rare. */
export class Texts {
  #random: () => number
  #words: string[]

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    const syllable = () => `${'bdfgklmnprstvz'[this.below(14)]}${'aeiou'[this.below(5)]}`
    this.#words = Array.from({ length: VOCABULARY }, () => `${syllable()}${syllable()}${syllable()}x`)
  }

  below(limit: number): number {
    return Math.floor(this.#random() * limit)
  }

  /** The word of this rank is in about a `3 / (rank + 1)` share of the texts. */
  word(rank: number): string {
    return this.#words[rank] ?? ''
  }

  text(words = 25): string {
    return Array.from({ length: words }, () => this.word(Math.floor(VOCABULARY ** this.#random()) - 1)).join(' ')
  }
}

export const addressOf = (customer: number) => `buyer${customer}@home.example`

/** Ticket N has the subject "Order N: …", and its last email begins with "Parcel N:". */
export function writeHistory(dir: string, size: Size, texts: Texts): void {
  const customers = Math.ceil(size.tickets / 2)
  const lines: object[] = [{ type: 'header', format: 1, source: 'bench' }]
  for (const name of ['fern', 'alder']) lines.push({ type: 'agent', id: name, name, username: name })
  for (let id = 0; id <= customers; id++)
    lines.push({ type: 'customer', id: `${id}`, name: `Buyer ${id} ${texts.text(1)}`, emails: [addressOf(id)] })
  const start = Date.now() - SPAN_MS
  for (let number = 1; number <= size.tickets; number++) {
    const id = `${number}`
    const isRare = number % Math.floor(size.tickets / RARE_TICKETS) === 0
    lines.push({
      type: 'conversation',
      id,
      number,
      customer: `${isFrequent(number, size) ? 0 : 1 + (number % customers)}`,
      channel: 'email',
      state: 'open',
      subject: `Order ${number}: ${texts.text(3)}`,
      labels: [isRare ? RARE_LABEL : COMMON_LABELS[texts.below(COMMON_LABELS.length)]],
      agent: ownerOf(number, size),
    })
    const emails = number === LONG_THREAD ? size.threadEmails : 3
    for (let nth = 1; nth <= emails; nth++) {
      lines.push({
        type: 'message',
        id: `${nth}`,
        conversation: id,
        at_ms: start + Math.floor(((number - 1) * SPAN_MS * 0.9) / size.tickets) + nth * 60_000,
        from: (emails - nth) % 2 === 0 ? 'customer' : 'agent:fern',
        text: `${nth === emails ? `Parcel ${number}: ` : ''}${texts.text()}`,
      })
    }
  }
  mkdirSync(dir)
  writeFileSync(join(dir, 'history.jsonl'), lines.map(line => `${JSON.stringify(line)}\n`).join(''))
}

/** The frequent customer's other tickets are in the middle of the queue, so that those at its top are ordinary. */
function isFrequent(number: number, { tickets, frequentTickets }: Size): boolean {
  const middle = Math.floor(tickets / 2)
  return number === LONG_THREAD || (number > middle && number < middle + frequentTickets)
}

/** The newest tickets have owners. */
function ownerOf(number: number, { tickets, owned, fewOwned }: Size): string | undefined {
  if (number > tickets - owned) return 'fern'
  return number > tickets - owned - fewOwned ? 'alder' : undefined
}
