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

/** What the page has set for the user of a pending `identify`. It is not sent until it is released. */
export interface Held {
  facts: Facts
  team?: string | null
  /** Page views from this time on belong to that user. */
  since: number
}

/** Splits off the facts that describe the page. They stay when the user changes. */
function splitFacts(facts: Facts): [ofPage: Facts, personal: Facts] {
  const { language, timezone, ...personal } = facts
  return [{ ...(language && { language }), ...(timezone && { timezone }) }, personal]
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
  /** What this page set before its first `identify`; null after that call. */
  #early: Held | null = { facts: {}, since: Date.now() }
  #held: Held | null = null
  #begun: StartedConversation | undefined
  /** Nodes know something of it, so they must hear that there is nothing any more. */
  #hasSentAbout = false
  #visit: Visit | undefined
  #onFactsStored = () => {}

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
    const [ofPage, personal] = splitFacts(facts)
    if (this.#early) this.#early.facts = sanitizeFacts({ ...this.#early.facts, ...personal })
    if (!this.#held) {
      this.#addFacts(facts)
      return
    }
    this.#held.facts = sanitizeFacts({ ...this.#held.facts, ...personal })
    if (Object.keys(ofPage).length > 0) this.#addFacts(ofPage)
  }

  #addFacts(facts: Facts) {
    this.#about = { ...this.#about, facts: sanitizeFacts({ ...this.#about.facts, ...facts }) }
    this.#sendAbout()
  }

  get email(): string | undefined {
    return this.#about.facts.email
  }

  get team(): string | undefined {
    return this.#about.team
  }

  setTeam(team: string | null): void {
    if (this.#early) this.#early.team = team
    if (this.#held) this.#held.team = team
    else this.#applyTeam(team)
  }

  #applyTeam(team: string | null) {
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

  /** Resolves when a node has stored the facts, including a `page`, so that conditions can match them. */
  storeFacts(): Promise<void> {
    return new Promise(resolve => {
      this.#onFactsStored = resolve
      this.#about = { ...this.#about, page: this.#about.page ?? this.#visit?.trail.at(-1)?.url }
      this.#sendAbout()
    })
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

  /** Holds back what the page sets from now on. The first call also takes what it set earlier, such as boot options. */
  hold(): Held {
    const held = this.#early ?? { facts: {}, since: Date.now() }
    this.#early = null
    const others = Object.entries(this.#about.facts).filter(([name]) => !Object.hasOwn(held.facts, name))
    this.#about = { ...this.#about, facts: Object.fromEntries(others) }
    if (held.team) delete this.#about.team
    this.#held = held
    return held
  }

  /** Gives what was held to the current visitor. */
  release(held: Held): void {
    const { facts, team } = held
    Object.assign(held, { facts: {}, team: undefined })
    if (team !== undefined) this.#applyTeam(team)
    if (Object.keys(facts).length > 0) this.#addFacts(facts)
    if (this.#held !== held) return
    this.#held = null
    this.#sendVisit()
  }

  /** Drops what was held and not released. */
  discard(held: Held): void {
    Object.assign(held, { facts: {}, team: undefined })
    if (this.#held !== held) return
    this.#held = null
    const trail = this.#visit?.trail.filter(({ at }) => at < held.since) ?? []
    this.#visit = this.#visit && trail.length > 0 ? { ...this.#visit, trail } : undefined
    this.save()
  }

  /** Another person uses the chat now. They keep the page's facts and team, but not the previous visitor's facts. */
  replaceVisitor(): void {
    const { team, facts } = this.#about
    this.#about = { facts: splitFacts(facts)[0], ...(team && { team }) }
    if (this.#early) this.#early.facts = {}
    this.#visit &&= { ...this.#visit, trail: this.#visit.trail.slice(-1) }
    this.#session = null
    this.save()
  }

  clear(): void {
    this.#early &&= { facts: {}, since: Date.now() }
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
    const onStored = this.#onFactsStored
    this.#request('about', { session: this.#session, facts: all, ...others }, ({ error }) => error || onStored())
  }

  get #hasAbout() {
    const { team, page, facts } = this.#about
    return team !== undefined || page !== undefined || Object.keys(facts).length > 0
  }

  #sendVisit() {
    if (!this.#visit || this.#held) return
    this.save()
    this.triggers.setVisit(this.#visit)
    const { trail, referrer, visits } = this.#visit
    if (this.#session) this.#request('visit', { session: this.#session, trail, referrer, visits })
  }
}
