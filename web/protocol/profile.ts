// The host page's data about its visitor: facts, the chosen team and page views. It is resent on every new connection.
import type { SendRequest } from './session.ts'
import type { Facts } from './state.ts'
import type { Store } from './store.ts'
import { nextPage, type Page, Triggers, type Visit } from './visit.ts'

const FACTS_MAX = 32
const NAME_BYTES_MAX = 64
const VALUE_BYTES_MAX = 1024

/** Drops facts that nodes would reject, because one invalid fact fails the whole request. Keeps the newest facts. */
function sanitizeFacts(facts: Facts): Facts {
  const encoder = new TextEncoder()
  const isText = (text: string, bytes_max: number) => {
    const { length } = encoder.encode(text)
    // biome-ignore lint/suspicious/noControlCharactersInRegex: nodes reject these characters
    return length > 0 && length <= bytes_max && !/[\0-\x1f\x7f-\x9f]/.test(text)
  }
  const entries = Object.entries(facts).map(([name, value]) => [name, String(value)] as const)
  const valid = entries.filter(([name, value]) => isText(name, NAME_BYTES_MAX) && isText(value, VALUE_BYTES_MAX))
  return Object.fromEntries(valid.slice(-FACTS_MAX))
}

interface About {
  facts: Facts
  team?: string
  /** The URL from which the visitor last started a conversation. */
  page?: string
}

/** The last conversation that this device started, and the team that was chosen at the time. */
interface StartedConversation {
  key: string
  team: string
}

/** The data that the page has set for the user of a pending `identify`. It is not sent until it is released. */
export interface HeldProfile {
  facts: Facts
  team?: string | null
  /** Page views from this time on belong to that user. */
  since: number
}

/** Splits off the facts that describe the page. They stay when the user changes. */
function splitFacts(facts: Facts): [pageFacts: Facts, personal: Facts] {
  const { language, timezone, ...personal } = facts
  return [{ ...(language && { language }), ...(timezone && { timezone }) }, personal]
}

export class Profile {
  readonly triggers: Triggers
  /** Whether the device may store the profile. True once the visitor has acted. */
  isPersistent = false
  #store: Store
  #site: string
  #request: SendRequest
  #session: string | null = null
  #about: About = { facts: {} }
  /** The data that this page set before its first `identify`. Null after that call. */
  #early: HeldProfile | null = { facts: {}, since: Date.now() }
  #held: HeldProfile | null = null
  #started: StartedConversation | undefined
  /** Once `about` has been sent, an empty one must be sent too, to clear it on the node. */
  #hasSentAbout = false
  /** Whether this page has set the fact `email`. Otherwise it was typed, or stored by an earlier page. */
  #isEmailFromPage = false
  #visit: Visit | undefined
  #onFactsStored = () => {}

  constructor(store: Store, site: string, request: SendRequest) {
    this.#store = store
    this.#site = site
    this.#request = request
    this.triggers = new Triggers(request)
  }

  /** Merges in the data that earlier pages stored. Values from this page take precedence. */
  async load(): Promise<void> {
    const [about, visit, started] = await Promise.all([
      this.#store.get<About>(['about', this.#site]).catch(() => undefined),
      this.#store.get<Visit>(['visit', this.#site]).catch(() => undefined),
      this.#store.get<StartedConversation>(['begun', this.#site]).catch(() => undefined),
    ])
    this.#started ??= started
    this.#about = { ...about, ...this.#about, facts: { ...about?.facts, ...this.#about.facts } }
    const page = this.#visit?.trail.at(-1)
    this.#visit = page ? nextPage(visit, { ...page, referrer: this.#visit?.referrer }, page.at) : visit
  }

  /** Must run before the first message is sent, because the profile applies from the next conversation. */
  handleWelcome(session: string): void {
    this.#session = session
    this.#sendAbout()
    this.#sendVisit()
  }

  setFacts(facts: Facts, isTyped = false): void {
    const [pageFacts, personal] = splitFacts(facts)
    if (this.#early && !isTyped) this.#early.facts = sanitizeFacts({ ...this.#early.facts, ...personal })
    if (!this.#held) {
      this.#addFacts(facts, isTyped)
      return
    }
    this.#held.facts = sanitizeFacts({ ...this.#held.facts, ...personal })
    if (Object.keys(pageFacts).length > 0) this.#addFacts(pageFacts)
  }

  /** Replaces the facts with those of the tab in which the visitor has signed in. */
  async useStoredFacts(): Promise<void> {
    const stored = await this.#store.get<About>(['about', this.#site]).catch(() => undefined)
    if (!stored) return
    this.#about = { ...this.#about, facts: stored.facts }
    this.#isEmailFromPage = true
  }

  /** Called at a sign-in. On a shared computer, an address that was typed before it may be someone else's. */
  forgetTypedEmail(): void {
    if (this.#isEmailFromPage) return
    const { email: _, ...facts } = this.#about.facts
    this.#about = { ...this.#about, facts }
    this.save()
  }

  #addFacts(facts: Facts, isTyped = false) {
    if (facts.email) this.#isEmailFromPage = !isTyped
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

  /**
   * Sets the fact `page` before a message that opens a conversation. Otherwise each page view would cost a write.
   */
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

  /** Records that this message opened a conversation, which keeps its team if the visitor later chooses another. */
  startConversation(key: string): void {
    const { team } = this.#about
    this.#started = team ? { key, team } : undefined
    this.save()
  }

  teamOf(key: string): string | null {
    return this.#started?.key === key ? this.#started.team : null
  }

  visit(page: Page): void {
    this.#visit = nextPage(this.#visit, page, Date.now())
    this.#sendVisit()
  }

  /** Stores the profile on the device. */
  save(): void {
    if (!this.isPersistent) return
    const rows = [
      [['about', this.#site], this.#hasAbout ? this.#about : undefined],
      [['visit', this.#site], this.#visit],
      [['begun', this.#site], this.#started],
    ] as const
    this.#store.write(rows).catch(() => {})
  }

  /** Buffers data that the page sets from now on. The first call also includes earlier data, such as boot options. */
  hold(): HeldProfile {
    const held = this.#early ?? { facts: {}, since: Date.now() }
    this.#early = null
    const others = Object.entries(this.#about.facts).filter(([name]) => !Object.hasOwn(held.facts, name))
    this.#about = { ...this.#about, facts: Object.fromEntries(others) }
    if (held.team) delete this.#about.team
    this.#held = held
    return held
  }

  /** Applies the held data to the current visitor. */
  release(held: HeldProfile): void {
    const { facts, team } = held
    Object.assign(held, { facts: {}, team: undefined })
    if (team !== undefined) this.#applyTeam(team)
    if (Object.keys(facts).length > 0) this.#addFacts(facts)
    if (this.#held !== held) return
    this.#held = null
    this.#sendVisit()
  }

  /** Drops held data that was not released. */
  discard(held: HeldProfile): void {
    Object.assign(held, { facts: {}, team: undefined })
    if (this.#held !== held) return
    this.#held = null
    const trail = this.#visit?.trail.filter(({ at }) => at < held.since) ?? []
    this.#visit = this.#visit && trail.length > 0 ? { ...this.#visit, trail } : undefined
    this.save()
  }

  /** Called when the user changes. Keeps the page's facts and team, but not the previous visitor's facts. */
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
    this.#visit = this.#started = undefined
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
    // A `page` fact set by the host page takes precedence.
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
