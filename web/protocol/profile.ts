// The host page's data about its visitor: facts, the chosen team and page views. It is sent on every new connection.
// Invariant: a fact that a node has stored is sent again only if it is set again, because another device may have
// changed it since.
import { withoutSecrets } from './page-url.ts'
import type { SendRequest } from './session.ts'
import type { Facts } from './state.ts'
import type { Store } from './store.ts'
import { nextPage, type Page, Triggers, type Visit } from './visit.ts'

const FACTS_MAX = 32
const NAME_BYTES_MAX = 64
const VALUE_BYTES_MAX = 1024
/** Page templates render these as empty for guests, which must not delete what the visitor typed. */
const CONTACT_FACTS = ['email', 'name', 'phone']

const filterFacts = (facts: Facts, keep: (name: string, value: string) => boolean): Facts =>
  Object.fromEntries(Object.entries(facts).filter(([name, value]) => keep(name, value)))

/**
 * Drops facts that nodes would reject, because one invalid fact fails the whole request. Keeps the newest facts. An
 * empty value deletes its fact on the node.
 */
function sanitizeFacts(facts: Facts): Facts {
  const encoder = new TextEncoder()
  const isText = (text: string, bytes_max: number) =>
    // biome-ignore lint/suspicious/noControlCharactersInRegex: nodes reject these characters
    encoder.encode(text).length <= bytes_max && !/[\0-\x1f\x7f-\x9f]/.test(text)
  const entries = Object.entries(facts).map(([name, value]) => [name, String(value ?? '')] as const)
  const valid = entries.filter(
    ([name, value]) => name && isText(name, NAME_BYTES_MAX) && isText(value, VALUE_BYTES_MAX),
  )
  return Object.fromEntries(valid.slice(-FACTS_MAX))
}

interface About {
  facts: Facts
  team?: string
  /** The URL from which the visitor last started a conversation. */
  page?: string
  /** The values that this session is known to have received. */
  acked?: { session: string; facts: Facts } | undefined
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

export interface ProfileNode {
  request: SendRequest
  /** False while a node of release 0.5.0 may replace all facts with those that it receives. */
  keepsFacts(): boolean
}

export class Profile {
  readonly triggers: Triggers
  /** Whether the device may store the profile. True once the visitor has acted. */
  isPersistent = false
  #store: Store
  #site: string
  #node: ProfileNode
  #session: string | null = null
  #about: About = { facts: {} }
  /** The data that this page set before its first `identify`. Null after that call. */
  #early: HeldProfile | null = { facts: {}, since: Date.now() }
  #held: HeldProfile | null = null
  #started: StartedConversation | undefined
  /** Once `about` has been sent, an empty one must be sent too, to clear the team on the node. */
  #hasSentAbout = false
  /** Whether this page has set the fact `email`. Otherwise it was typed, or stored by an earlier page. */
  #isEmailFromPage = false
  #visit: Visit | undefined
  #onFactsStored = () => {}

  constructor(store: Store, site: string, node: ProfileNode) {
    this.#store = store
    this.#site = site
    this.#node = node
    this.triggers = new Triggers(node.request)
  }

  /** Merges in the data that earlier pages stored. Values from this page take precedence. */
  async load(): Promise<void> {
    const [about, visit, started] = await Promise.all([
      this.#store.get<About>(['about', this.#site]).catch(() => undefined),
      this.#store.get<Visit>(['visit', this.#site]).catch(() => undefined),
      this.#store.get<StartedConversation>(['begun', this.#site]).catch(() => undefined),
    ])
    this.#started ??= started
    const own = this.#about
    this.#about = { ...about, ...own, facts: { ...about?.facts, ...own.facts } }
    this.#markUnsent(Object.keys(own.facts))
    const page = this.#visit?.trail.at(-1)
    this.#visit = page ? nextPage(visit, { ...page, referrer: this.#visit?.referrer }, page.at) : visit
  }

  /** Must run before the first message is sent, because the profile applies from the next conversation. */
  handleWelcome(session: string): void {
    this.#session = session
    this.#sendAbout()
    this.#sendVisit()
  }

  /** Adopts the address that the node has, which another device may have set. `read` returns null if there is none. */
  async loadEmail(read: () => Promise<string | null | undefined>): Promise<void> {
    const session = this.#session
    const before = this.#about.facts.email
    if (!session || 'email' in this.#unsentFacts) return
    const email = await read().catch(() => undefined)
    const isOutdated = session !== this.#session || before !== this.#about.facts.email || 'email' in this.#unsentFacts
    if (email === undefined || isOutdated || (email ?? '') === (before ?? '')) return
    this.#isEmailFromPage = false
    this.#about = { ...this.#about, facts: { ...this.#about.facts, email: email ?? '' } }
    this.#markAcked(session, { email: email ?? '' })
  }

  setFacts(given: Facts, isTyped = false): void {
    const page = given.page && { page: withoutSecrets(given.page) }
    const facts = filterFacts(
      { ...given, ...page },
      (name, value) => isTyped || !!value || !CONTACT_FACTS.includes(name),
    )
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
    this.#about = { ...this.#about, facts: stored.facts, acked: stored.acked }
    this.#isEmailFromPage = true
  }

  /**
   * Called at a sign-in. On a shared computer, an address that was typed before it may be someone else's. A deletion
   * from before it must not reach the user's facts either.
   */
  forgetTypedEmail(): void {
    const facts = filterFacts(
      this.#about.facts,
      (name, value) => !!value && (name !== 'email' || this.#isEmailFromPage),
    )
    this.#about = { ...this.#about, facts }
    this.save()
  }

  #addFacts(facts: Facts, isTyped = false) {
    if (facts.email) this.#isEmailFromPage = !isTyped
    this.#about = { ...this.#about, facts: sanitizeFacts({ ...this.#about.facts, ...facts }) }
    this.#markUnsent(Object.keys(facts))
    this.#sendAbout()
  }

  get email(): string | undefined {
    return this.#about.facts.email || undefined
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
   * Sets the fact `page` before a message that opens a conversation. Otherwise each page view would cost a write. It
   * also restores this device's team and language, which another device may have replaced.
   */
  setOpeningPage(): void {
    const page = this.#visit?.trail.at(-1)?.url
    if (page) this.#about = { ...this.#about, page }
    this.#markUnsent(['page'])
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

  visit({ url, title, referrer = '' }: Page): void {
    const page = { url: withoutSecrets(url), title, referrer: withoutSecrets(referrer) }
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
    this.#about = { ...this.#about, facts: filterFacts(this.#about.facts, name => !Object.hasOwn(held.facts, name)) }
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
    const session = this.#session
    if (!session || !(this.#hasAbout || this.#hasSentAbout)) return
    this.#hasSentAbout = true
    const { team } = this.#about
    const facts = sanitizeFacts({ ...this.#unsentFacts, ...splitFacts(this.#about.facts)[0] })
    const onStored = this.#onFactsStored
    this.#node.request('about', { session, facts, ...(team && { team }) }, ({ error }) => {
      if (error) return
      if (session === this.#session) this.#markAcked(session, facts)
      onStored()
    })
  }

  get #unsentFacts(): Facts {
    const { page, facts, acked } = this.#about
    const known = acked?.session === this.#session ? acked.facts : {}
    // A `page` fact set by the host page takes precedence.
    const all = { ...facts, ...(page && !facts.page && { page }) }
    return filterFacts(all, (name, value) => known[name] !== value)
  }

  #markAcked(session: string, sent: Facts) {
    if (this.#node.keepsFacts()) {
      const { facts, acked } = this.#about
      const known = { ...(acked?.session === session && acked.facts), ...sent }
      const current = filterFacts(known, name => name === 'page' || Object.hasOwn(facts, name))
      this.#about = { ...this.#about, acked: { session, facts: current } }
    }
    this.save()
  }

  #markUnsent(names: readonly string[]) {
    const { acked } = this.#about
    if (acked) acked.facts = filterFacts(acked.facts, name => !names.includes(name))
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
    if (this.#session) this.#node.request('visit', { session: this.#session, trail, referrer, visits })
  }
}
