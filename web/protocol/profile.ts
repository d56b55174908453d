// What the page says of its visitor: facts, the team they chose, and the pages they see. Nodes hear it again on every new
// connection.
import type { SendRequest } from './session.ts'
import type { Facts } from './state.ts'
import type { Store } from './store.ts'
import { nextPage, type Page, Triggers, type Visit } from './visit.ts'

const FACTS_MAX = 32
const NAME_BYTES_MAX = 64
const VALUE_BYTES_MAX = 1024

/** As nodes take them: pages say all kinds of things, and one fault would keep out every fact. The newest stay. */
function sanitizeFacts(facts: Facts): Facts {
  const bytes = new TextEncoder()
  const isText = (text: string, bytes_max: number) => {
    const { length } = bytes.encode(text)
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what nodes refuse
    return length > 0 && length <= bytes_max && !/[\0-\x1f\x7f-\x9f]/.test(text)
  }
  const said = Object.entries(facts).map(([name, value]) => [name, String(value)] as const)
  const taken = said.filter(([name, value]) => isText(name, NAME_BYTES_MAX) && isText(value, VALUE_BYTES_MAX))
  return Object.fromEntries(taken.slice(-FACTS_MAX))
}

interface About {
  facts: Facts
  team?: string
  /** The URL from which the visitor last started a conversation. */
  page?: string
}

/** The newest conversation that this device began, and the team that was chosen by then. */
interface StartedConversation {
  key: string
  team: string
}

/** Facts for the user of a pending `identify`. They are neither sent nor stored until they are released. */
export interface HeldFacts {
  facts: Facts
}

export class Profile {
  readonly triggers: Triggers
  /** Whether the device may keep it: only once the visitor has acted. */
  isPersistent = false
  #store: Store
  #site: string
  #request: SendRequest
  #session: string | null = null
  #about: About = { facts: {} }
  /** The facts that this page set before its first `identify`; null after that call. */
  #earlyFacts: Facts | null = {}
  #held: HeldFacts | null = null
  #begun: StartedConversation | undefined
  /** Nodes know something of it, so they must hear that there is nothing any more. */
  #hasSentAbout = false
  #visit: Visit | undefined

  constructor(store: Store, site: string, ask: SendRequest) {
    this.#store = store
    this.#site = site
    this.#request = ask
    this.triggers = new Triggers(ask)
  }

  /** Goes on from what earlier pages said; what this one said already comes before. */
  async load(): Promise<void> {
    const [about, visit, begun] = await Promise.all([
      this.#store.get<About>(['about', this.#site]).catch(() => undefined),
      this.#store.get<Visit>(['visit', this.#site]).catch(() => undefined),
      this.#store.get<StartedConversation>(['begun', this.#site]).catch(() => undefined),
    ])
    this.#begun ??= begun
    this.#about = { ...about, ...this.#about, facts: { ...about?.facts, ...this.#about.facts } }
    const page = this.#visit?.trail.at(-1)
    this.#visit = page ? nextPage(visit, { ...page, referrer: this.#visit?.referrer }, page.at) : visit
  }

  /** To be said before the first message: it counts from the next conversation on. */
  handleWelcome(session: string): void {
    this.#session = session
    this.#sendAbout()
    this.#sendVisit()
  }

  setFacts(facts: Facts): void {
    // The language describes the page, not the user, so it is never held.
    const { language, ...personal } = facts
    this.#earlyFacts &&= sanitizeFacts({ ...this.#earlyFacts, ...personal })
    if (!this.#held) {
      this.#addFacts(facts)
      return
    }
    this.#held.facts = sanitizeFacts({ ...this.#held.facts, ...personal })
    if (language) this.#addFacts({ language })
  }

  #addFacts(facts: Facts) {
    this.#about = { ...this.#about, facts: sanitizeFacts({ ...this.#about.facts, ...facts }) }
    this.#sendAbout()
  }

  setTeam(team: string | null): void {
    const { team: _, ...others } = this.#about
    this.#about = { ...others, ...(team && { team }) }
    this.#sendAbout()
  }

  /** Sets the fact `page` before a message that opens a conversation. Doing so on every page view would cost a write each. */
  setOpeningPage(): void {
    const page = this.#visit?.trail.at(-1)?.url
    if (!page || page === this.#about.page) return
    this.#about = { ...this.#about, page }
    this.#sendAbout()
  }

  /** A message with this key opened a conversation. It stays with its team when another one is chosen for the next. */
  startConversation(key: string): void {
    const { team } = this.#about
    this.#begun = team ? { key, team } : undefined
    this.save()
  }

  teamOf(key: string): string | null {
    return this.#begun?.key === key ? this.#begun.team : null
  }

  visit(page: Page): void {
    this.#visit = nextPage(this.#visit, page, Date.now())
    this.#sendVisit()
  }

  /** Writes down what was said until now. */
  save(): void {
    if (!this.isPersistent) return
    const rows = [
      [['about', this.#site], this.#hasAbout ? this.#about : undefined],
      [['visit', this.#site], this.#visit],
      [['begun', this.#site], this.#begun],
    ] as const
    this.#store.write(rows).catch(() => {})
  }

  /** Holds back new facts. The first call also takes the facts that this page set earlier, such as boot options. */
  holdFacts(): HeldFacts {
    const early = this.#earlyFacts ?? {}
    this.#earlyFacts = null
    const others = Object.entries(this.#about.facts).filter(([name]) => !Object.hasOwn(early, name))
    this.#about = { ...this.#about, facts: Object.fromEntries(others) }
    this.#held = { facts: early }
    return this.#held
  }

  /** Adds the held facts to the current visitor. */
  releaseFacts(held: HeldFacts): void {
    const { facts } = held
    this.discardFacts(held)
    if (Object.keys(facts).length > 0) this.#addFacts(facts)
  }

  discardFacts(held: HeldFacts): void {
    held.facts = {}
    if (this.#held === held) this.#held = null
  }

  /** Another person uses the chat now. They keep the page's language and team, but not the previous visitor's facts. */
  replaceVisitor(): void {
    const { language } = this.#about.facts
    const { team } = this.#about
    this.#about = { facts: language ? { language } : {}, ...(team && { team }) }
    this.#earlyFacts &&= {}
    this.#visit &&= { ...this.#visit, trail: this.#visit.trail.slice(-1) }
    this.#session = null
    this.save()
  }

  clear(): void {
    this.#earlyFacts &&= {}
    this.#held = null
    this.#about = { facts: {} }
    this.#visit = this.#begun = undefined
    this.#session = null
    this.#hasSentAbout = false
    this.save()
    this.isPersistent = false
  }

  #sendAbout() {
    this.save()
    if (!this.#session || !(this.#hasAbout || this.#hasSentAbout)) return
    this.#hasSentAbout = true
    const { page, facts, ...others } = this.#about
    // The website's own fact `page` wins.
    const all = page ? sanitizeFacts({ page, ...facts }) : facts
    this.#request('about', { session: this.#session, facts: all, ...others })
  }

  get #hasAbout() {
    const { team, page, facts } = this.#about
    return team !== undefined || page !== undefined || Object.keys(facts).length > 0
  }

  #sendVisit() {
    if (!this.#visit) return
    this.save()
    this.triggers.setVisit(this.#visit)
    const { trail, referrer, visits } = this.#visit
    if (this.#session) this.#request('visit', { session: this.#session, trail, referrer, visits })
  }
}
