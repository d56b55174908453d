// The data about a visitor: the host page's facts, form answers, the chosen team and page views.
// Invariant: a fact or an answer that a node has stored is sent again only if it is set again, because another device
// may have changed it since.
import { withoutSecrets } from './page-url.ts'
import type { SendRequest } from './session.ts'
import type { Facts } from './state.ts'
import type { Store } from './store.ts'
import { nextPage, type Page, Triggers, type Visit } from './visit.ts'
import type { MailStatus } from './visitor-api.ts'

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
  /** The form answers that no node is known to have stored. */
  answers?: Facts | undefined
  address?: Address | undefined
}

/** Where a session's replies go, as last known. */
interface Address {
  session: string
  email: string
  isLocked: boolean
  isConfirmed?: boolean
}

/** The last conversation that this device started, and the team that was chosen at the time. */
interface StartedConversation {
  key: string
  team: string
}

/** The data that the page has set for the user of a pending `identify`. It is not sent until it is released. */
export interface HeldProfile {
  facts: Facts
  answers?: Facts | undefined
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
  mailStatus(): Promise<MailStatus>
  onChange(): void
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
  /** Whether this page has set the fact `email`. Otherwise an earlier page stored it. */
  #isEmailFromPage = false
  /** Counts the requests for the address. Only the response to the latest one is current. */
  #addressVersion = 0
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
    this.#about = {
      ...about,
      ...own,
      facts: { ...about?.facts, ...own.facts },
      answers: { ...about?.answers, ...own.answers },
    }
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

  /** A response that arrives later is ignored. It would store the profile of a user who has since been removed. */
  stop(): void {
    this.#session = null
    this.triggers.stop()
  }

  /** Reads the session's address, which another device, an agent or the site may have set. */
  async loadAddress(): Promise<void> {
    const session = this.#session
    if (!session) return
    const version = ++this.#addressVersion
    const status = await this.#node.mailStatus().catch(() => undefined)
    if (!status || version !== this.#addressVersion || session !== this.#session) return
    const { email, can_email, can_change_email = !can_email } = status
    const address = { session, email: email ?? '', isLocked: !can_change_email, isConfirmed: can_email }
    this.#about = { ...this.#about, address }
    this.save()
    this.#node.onChange()
  }

  setFacts(given: Facts): void {
    const page = given.page && { page: withoutSecrets(given.page) }
    const facts = filterFacts({ ...given, ...page }, (name, value) => !!value || !CONTACT_FACTS.includes(name))
    const [pageFacts, personal] = splitFacts(facts)
    if (this.#early) this.#early.facts = sanitizeFacts({ ...this.#early.facts, ...personal })
    if (!this.#held) {
      this.#addFacts(facts)
      return
    }
    this.#held.facts = sanitizeFacts({ ...this.#held.facts, ...personal })
    if (Object.keys(pageFacts).length > 0) this.#addFacts(pageFacts)
  }

  /** Stores what the visitor has typed into a form. An empty answer deletes the earlier one. */
  setAnswers(answers: Facts): void {
    if (this.#held) this.#held.answers = { ...this.#held.answers, ...answers }
    else this.#addAnswers(answers)
  }

  /** Replaces the facts with those of the tab in which the visitor has signed in. */
  async useStoredFacts(): Promise<void> {
    const stored = await this.#store.get<About>(['about', this.#site]).catch(() => undefined)
    if (!stored) return
    this.#about = { ...this.#about, facts: stored.facts, acked: stored.acked }
    this.#isEmailFromPage = true
  }

  /**
   * Called at a sign-in, after which the page's facts are sent to the user's session. On a shared computer, answers
   * and an earlier page's address may be someone else's. A deletion must not reach the user's facts either.
   */
  keepPageFacts(): void {
    const facts = filterFacts(
      this.#about.facts,
      (name, value) => !!value && (name !== 'email' || this.#isEmailFromPage),
    )
    this.#about = { ...this.#about, facts, answers: undefined, address: undefined }
    this.save()
  }

  #addFacts(facts: Facts) {
    if (facts.email) this.#isEmailFromPage = true
    this.#about = { ...this.#about, facts: sanitizeFacts({ ...this.#about.facts, ...facts }) }
    this.#markUnsent(Object.keys(facts))
    this.#sendAbout()
  }

  #addAnswers(answers: Facts) {
    this.#about = { ...this.#about, answers: sanitizeFacts({ ...this.#about.answers, ...answers }) }
    this.#sendAbout()
  }

  /** The address of the session that is shown, and whether the visitor cannot change it. */
  addressOf(session: string | undefined, isIdentified: boolean) {
    const { answers, address, facts } = this.#about
    const known = address?.session === session ? address : undefined
    const email = known?.isLocked ? known.email : (answers?.email ?? known?.email ?? facts.email)
    const isEmailConfirmed = known?.isConfirmed === true && known.email.toLowerCase() === email?.toLowerCase()
    // A user's token may have an address.
    return { email: email || undefined, isEmailLocked: known?.isLocked ?? isIdentified, isEmailConfirmed }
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
    const { facts, answers, team } = held
    Object.assign(held, { facts: {}, answers: undefined, team: undefined })
    if (team !== undefined) this.#applyTeam(team)
    if (Object.keys(facts).length > 0) this.#addFacts(facts)
    if (answers) this.#addAnswers(answers)
    if (this.#held !== held) return
    this.#held = null
    this.#sendVisit()
  }

  /** Drops held data that was not released. */
  discard(held: HeldProfile): void {
    Object.assign(held, { facts: {}, answers: undefined, team: undefined })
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
    const { team, answers = {} } = this.#about
    const about = { session, ...(team && { team }) }
    // Release 0.5.0 has no form answers, and each request must have all facts.
    const hasForms = this.#node.keepsFacts()
    if (hasForms && Object.keys(answers).length > 0) {
      this.#node.request('about', { ...about, facts: answers, form: true }, ({ error }) => {
        if (!error && session === this.#session) this.#markAnswered(session, answers)
      })
    }
    const facts = sanitizeFacts({
      ...this.#unsentFacts,
      ...splitFacts(this.#about.facts)[0],
      ...(!hasForms && answers),
    })
    const onStored = this.#onFactsStored
    this.#node.request('about', { ...about, facts }, ({ error }) => {
      if (error) return
      if (session === this.#session) this.#markAcked(session, facts)
      onStored()
    })
  }

  #markAnswered(session: string, sent: Facts) {
    const answers = filterFacts(this.#about.answers ?? {}, (name, value) => sent[name] !== value)
    const { address } = this.#about
    const { email } = sent
    const isKept = email === undefined || (address?.session === session && address.isLocked)
    this.#about = { ...this.#about, answers, address: isKept ? address : { session, email, isLocked: false } }
    this.save()
    if (email !== undefined) void this.loadAddress()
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
    // The page's address applies only if the session has no better one.
    const isShown = this.#addressVersion > 0 || this.#about.address !== undefined
    if (isShown && sent.email && sent.email !== this.#about.address?.email) void this.loadAddress()
  }

  #markUnsent(names: readonly string[]) {
    const { acked } = this.#about
    if (acked) acked.facts = filterFacts(acked.facts, name => !names.includes(name))
  }

  get #hasAbout() {
    const { team, page, facts, answers } = this.#about
    return team !== undefined || page !== undefined || Object.keys({ ...facts, ...answers }).length > 0
  }

  #sendVisit() {
    if (!this.#visit || this.#held) return
    this.save()
    this.triggers.setVisit(this.#visit)
    const { trail, referrer, visits } = this.#visit
    if (this.#session) this.#node.request('visit', { session: this.#session, trail, referrer, visits })
  }
}
