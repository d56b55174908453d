// The visitor's chat: the state that views render and the actions that they call. Messages are saved in the outbox
// immediately. The network code is in online.ts, which is loaded lazily.

import { type ChatActions, FILES_MAX, isLockedOut, TEXT_BYTES_MAX } from './actions.ts'
import { loadSite, UNKNOWN_SITE } from './api.ts'
import type { SendBody, SessionEvent } from './frames.ts'
import { Observable } from './observable.ts'
import type { Online, OnlineOptions } from './online.ts'
import { Outbox, randomId } from './outbox.ts'
import { reuseUnchanged } from './reuse.ts'
import type {
  Agent,
  Article,
  ChatState,
  Facts,
  FormName,
  FormValues,
  Identity,
  SuggestionEntry,
  Translations,
} from './state.ts'
import { deferredStore, memoryStore, openStore, type Store } from './store.ts'
import type { Connect } from './transport.ts'
import type { Page } from './visit.ts'
import { onWake } from './wake.ts'

export * from './actions.ts'
export * from './state.ts'

export interface ChatOptions {
  /** The node's URL, including a proxy's subpath: `https://chat.example/desk/`. */
  base: string
  site: string
  /** Fallback nodes, used when this one does not respond. */
  nodes?: readonly string[]
  /** Additional nodes from the host page, which is not trusted. See host-nodes.ts. */
  hostNodes?: readonly string[]
  locale?: string
  /** The site's fingerprint. With it, the chat is end-to-end encrypted or does not work at all. */
  fingerprint?: string
  /**
   * `device` stores the state that is needed after a reload, and `memory` stores nothing. Falls back to `memory` if the
   * browser blocks storage.
   */
  storage?: 'device' | 'memory'
  /** Connects early, so that triggers and invitations reach the visitor. Default: true if the site has triggers. */
  isProactive?: boolean
  /** A second copy of an anonymous visitor's account, for browsers that clear the store. */
  backup?: AccountBackup
  /**
   * Set if an earlier page left a logout unfinished. The chat finishes it before reading the store, then calls this.
   */
  onLogoutFinished?: () => void
  /**
   * The identity token of a chat link. The chat then belongs to that user or is refused, and is never anonymous. Empty
   * if the link is known to be invalid.
   */
  linkToken?: string
  /**
   * Gets a login whenever the chat has none, as in an app. The chat then creates no visitor itself. All logins with a
   * user must be for the same one.
   */
  logIn?: OnlineOptions['logIn']
  /** Called when the visitor retries a chat that has not loaded. */
  onRetry?: () => void
  /** Overrides for the transport and the store. */
  connect?: Connect
  store?: Store
}

export interface AccountBackup {
  /** The saved account as JSON, if there is one. */
  saved: string | null
  /** Called once the visitor's data may be stored. Null deletes the copy, and undefined leaves it unchanged. */
  save(account: string | null | undefined): void
}

/** The maximum number of unsent messages. */
const UNSENT_MAX = 500
const RETRY_MS = 2000
const SITE_STALE_MS = 60_000
const TIMER_MS_MAX = 2 ** 31 - 1

/** The state before anything has loaded. */
const INITIAL_STATE = {
  connection: 'idle',
  refused: null,
  isUnavailable: false,
  visitor: null,
  items: [],
  hasEarlier: false,
  isLoadingEarlier: false,
  uploads: [],
  conversations: [],
  conversation: null,
  queue: null,
  typing: null,
  isAgentOnline: null,
  unread: 0,
  firstUnread: null,
  card: null,
  canRate: false,
} as const

export class Chat extends Observable<ChatState> implements ChatActions {
  /** Called once for each new event in the session. History is not reported. */
  onLive: (event: SessionEvent) => void = () => {}
  /** The device's store did not open, so a logout cannot delete its contents. */
  isStoreUnavailable = false
  #options: ChatOptions
  #nodes: string[]
  #store: Store
  #outbox: Outbox
  #online: Online | null = null
  /** Resolves when the network code has loaded. */
  #whenOnline: Promise<Online>
  #setOnline: (online: Online) => void = () => {}
  #state: ChatState | null = null
  #notifiedState: ChatState | null = null
  #isStale = true
  #isStopped = false
  #site = UNKNOWN_SITE
  #hasSite = true
  #pageUrl = ''
  #siteLoadedAt = 0
  #enrollment: 'wanted' | 'started' | undefined
  #greeting: Translations | undefined
  #draft = ''
  #forms: NonNullable<ChatState['forms']> = {}
  #siteTimer: ReturnType<typeof setTimeout> | undefined
  #removeWakeListener = () => {}

  constructor(options: ChatOptions) {
    super()
    const { base, site, nodes = [], hostNodes, storage, store, locale, onLogoutFinished } = options
    this.#options = options
    this.#nodes = [base, ...nodes]
    const onFallback = () => {
      this.isStoreUnavailable = true
    }
    const open = async (name?: string) => (storage === 'memory' ? memoryStore() : openStore(onFallback, name))
    const choose = async (requested: readonly string[]) => {
      const [chosen, allowed] = await (await loadOnline()).chooseStore(site, requested, open)
      this.#nodes.push(...allowed)
      return chosen
    }
    const deviceStore = store ?? deferredStore(hostNodes?.length ? choose(hostNodes) : open())
    const pendingLogout =
      onLogoutFinished &&
      loadOnline()
        .then(({ clearVisitor }) => clearVisitor(deviceStore, this.#nodes, site))
        .then(onLogoutFinished)
    this.#store = pendingLogout ? deferredStore(pendingLogout.then(() => deviceStore)) : deviceStore
    this.#whenOnline = new Promise(resolve => {
      this.#setOnline = resolve
    })
    this.#outbox = new Outbox(this.#store, site, {
      request: (body, onResponse) => this.#online?.send(body, onResponse) ?? false,
      onAck: (entry, ack) => this.#online?.handleAck(entry, ack),
      onChange: () => this.#changed(),
      onSenderChange: () => this.#online?.restart(),
    })
    if (locale) this.about({ language: locale })
  }

  /** Restores the stored state, loads the site's settings, and connects if the visitor already exists. */
  async start(): Promise<void> {
    this.#removeWakeListener = onWake(() => this.#wake())
    void this.#loadSite()
    const { Online } = await loadOnline()
    const onlineOptions = {
      ...this.#options,
      nodes: this.#nodes,
      store: this.#store,
      outbox: this.#outbox,
      siteInfo: () => this.#site,
    }
    const online = new Online(onlineOptions, {
      onChange: () => this.#changed(),
      onLive: event => this.onLive(event),
      loadSite: () => void this.#loadSite(),
      onUserLeft: () => this.#discardTyped(),
      draft: () => this.#draft,
      send: message => this.send(message.text, message),
    })
    const read = <T>(name: string) => this.#store.get<T>([name, this.#options.site]).catch(() => undefined)
    const [savedDraft, savedForms] = await Promise.all([read<string>('draft'), read<ChatState['forms']>('forms')])
    // Separate statements, because the visitor may type during the read.
    this.#draft ||= savedDraft ?? ''
    this.#forms = { ...savedForms, ...this.#forms }
    if (this.#isStopped) return
    this.#online = online
    this.#setOnline(online)
    await online.start()
    if (this.#options.isProactive) void online.signIn.ensureVisitor()
  }

  /** Stops all timers and connections. The state is left unchanged. */
  stop(): void {
    this.#isStopped = true
    this.#removeWakeListener()
    this.#online?.stop()
    clearTimeout(this.#siteTimer)
  }

  /** Runs the action now, or as soon as the network code has loaded. */
  #withOnline(action: (online: Online) => void) {
    if (this.#online) action(this.#online)
    else void this.#whenOnline.then(action)
  }

  // --- State

  get state(): ChatState {
    if (this.#isStale || !this.#state) {
      this.#isStale = false
      this.#state = reuseUnchanged(this.#state, this.#computeState())
    }
    return this.#state
  }

  #changed() {
    this.#isStale = true
    this.schedule(() => {
      this.#online?.runDeferred()
      const { state } = this
      if (state === this.#notifiedState) return
      this.#notifiedState = state
      this.notify(() => state)
    })
  }

  #computeState(): ChatState {
    const site = this.#site
    const agentOf = (id: string): Agent =>
      site.agents.find(({ agent }) => agent === id) ?? { agent: id, name: null, picture: null }
    const state = {
      ...INITIAL_STATE,
      ...this.#online?.computeState(agentOf),
      site,
      draft: this.#draft,
      forms: this.#forms,
      greeting: this.#greeting,
    }
    // Views show that they are loading, and so take no message, until the login is accepted or refused.
    const { linkToken, logIn } = this.#options
    if ((linkToken ?? logIn) !== undefined && !state.visitor && !state.refused) state.site = UNKNOWN_SITE
    return this.#hasSite ? state : { ...state, refused: 'no_site' }
  }

  // --- Actions

  send(text: string, { files = [], replyTo }: { files?: readonly string[]; replyTo?: number } = {}): string | null {
    if (isLockedOut(this.state)) return null
    const isTooLong = new TextEncoder().encode(text).length > TEXT_BYTES_MAX
    if (isTooLong || files.length > FILES_MAX || this.#outbox.unsent.length >= UNSENT_MAX) return null
    if (this.#online?.files.defer({ text, files, replyTo })) return null
    const attached = this.#online?.uploads.take(files) ?? []
    if (!text.trim() && !attached.length) return null
    const body: SendBody = { text }
    if (attached.length) body.attachments = attached.map(({ id }) => id)
    if (replyTo) body.reply_to = replyTo
    this.typing('')
    this.#withOnline(online => online.activate())
    if ((this.state.conversation?.state ?? 'ended') === 'ended')
      this.#withOnline(({ profile }) => profile.setOpeningPage())
    const { cid } = this.#outbox.add(body, attached)
    this.#withOnline(({ profile }) => {
      if (this.state.conversation?.key !== cid) return
      profile.startConversation(cid)
      this.#changed()
    })
    return cid
  }

  retry(key: string): void {
    const entry = this.#outbox.discard(key)
    if (!entry) return
    this.#withOnline(online => online.activate())
    this.#outbox.add(entry.body, entry.files)
  }

  discard(key: string): void {
    this.#outbox.discard(key)
  }

  upload(file: File): string {
    const key = randomId(12)
    this.#withOnline(online => online.attach(key, file))
    return key
  }

  cancelUpload(key: string): void {
    this.#withOnline(({ uploads }) => uploads.cancel(key))
  }

  typing(draft: string): void {
    if (draft === this.#draft) return
    this.#draft = draft
    this.#save('draft', draft || undefined)
    this.#online?.typing()
  }

  setForm(name: FormName, values?: FormValues): void {
    if (values === this.#forms[name]) return
    this.#forms = { ...this.#forms, [name]: values }
    this.#save('forms', this.#forms)
  }

  #discardTyped() {
    this.typing('')
    this.#forms = {}
    this.#save('forms', undefined)
  }

  #save(name: string, value: unknown) {
    this.#changed()
    this.#store.write([[[name, this.#options.site], value]]).catch(() => {})
  }

  read(upTo?: number): void {
    this.#online?.session?.markRead(upTo)
  }

  react(of: number, emoji: string, on: boolean): void {
    this.#outbox.add({ react: { of, emoji, on } })
  }

  edit(of: number, text: string): void {
    this.#outbox.add({ edit: { of, text } })
  }

  recall(of: number): void {
    this.#outbox.add({ recall: { of } })
  }

  rate(score: number, comment?: string): void {
    this.#withOnline(online => online.rate(score, comment))
  }

  endConversation(): void {
    this.#withOnline(online => online.end())
  }

  handOff(): void {
    this.#withOnline(online => online.handOff())
  }

  dismissCard(): void {
    this.#online?.dismissCard(this.state)
  }

  async loadEarlier(): Promise<void> {
    await this.#online?.session?.load()
  }

  about(facts: Facts, isTyped?: boolean): void {
    this.#withOnline(({ profile }) => (isTyped ? profile.setAnswers(facts) : profile.setFacts(facts)))
    this.#changed()
  }

  /** Accepts a team ID or a case-insensitive name. A name is resolved once the site's teams have loaded. */
  setTeam(team: string | null): void {
    this.#withOnline(online => online.setTeam(team))
  }

  /** Records the page that the visitor is viewing. */
  visit(page: Page): void {
    this.#withOnline(({ profile }) => profile.visit(page))
    const before = this.#pageUrl
    this.#pageUrl = page.url.slice(0, 1024)
    if (this.#site.isBotPerPage && this.#pageUrl !== before) void this.#loadSite()
  }

  /** Records how far the page was scrolled, from 0 to 100. */
  scrolled(percent: number): void {
    this.#withOnline(({ profile }) => profile.triggers.scrolled(percent))
  }

  async transcript(format: 'html' | 'json'): Promise<Blob> {
    return (await this.#whenOnline).transcript(format)
  }

  async canMailTranscript(): Promise<boolean> {
    return (await this.#whenOnline).canMailTranscript()
  }

  async mailTranscript(): Promise<'sent' | 'no_address' | 'later'> {
    return (await this.#whenOnline).mailTranscript()
  }

  /**
   * Verifies the visitor's identity and merges their anonymous session into the user's. Rejects if the proof is
   * invalid, and the chat then shows nothing until a valid one arrives.
   */
  async identify(identity: Identity): Promise<void> {
    // Call it synchronously if possible, so that facts that the page sets next apply to this visitor.
    return (this.#online ?? (await this.#whenOnline)).signIn.identify(identity)
  }

  /** Revokes this device's token and deletes its stored data. */
  async logout(): Promise<void> {
    const online = await this.#whenOnline
    this.#discardTyped()
    return online.logout()
  }

  // --- Host page and site

  /** Picks the visitor's greeting when the chat is opened. It does not change again on this page. */
  async enroll(): Promise<void> {
    this.#enrollment ??= 'wanted'
    if (this.#enrollment === 'started' || !this.#site.isLoaded) return
    this.#enrollment = 'started'
    this.#greeting = this.#site.hasGreetingExperiments
      ? await (await loadOnline()).loadGreeting(await this.#whenOnline, this.#options.isProactive !== false)
      : {}
    this.#changed()
  }

  async convert(goal?: string): Promise<void> {
    return (await loadOnline()).reportConversion(await this.#whenOnline, goal)
  }

  async suggestionEntries(): Promise<SuggestionEntry[]> {
    return (await this.#whenOnline).api.suggestionEntries()
  }

  async articles(query: string): Promise<Article[]> {
    return (await this.#whenOnline).api.articles(query)
  }

  /** Reloads the site's status, bypassing the browser's cache, because agents go online and offline. */
  refreshSite(): void {
    if (this.#site.isLoaded) void this.#loadSite({ cache: 'no-cache' })
  }

  retryLoading(): void {
    this.#options.onRetry?.()
    void this.#loadSite()
  }

  #wake() {
    this.#online?.wake()
    if (Date.now() - this.#siteLoadedAt > SITE_STALE_MS) void this.#loadSite()
  }

  async #loadSite(init?: RequestInit): Promise<void> {
    clearTimeout(this.#siteTimer)
    this.#siteLoadedAt = Date.now()
    try {
      const isFirst = !this.#site.isLoaded
      let page = ''
      const visitor = async () => {
        page = this.#pageUrl
        return { page: (await loadOnline()).withoutSecrets(page), language: this.#options.locale ?? '' }
      }
      this.#site = await loadSite(this.#nodes, this.#options.site, init, visitor)
      if (isFirst && this.#site.hasTriggers && this.#options.isProactive !== false)
        this.#withOnline(online => online.signIn.ensureVisitor())
      if (this.#site.isBotPerPage && page !== this.#pageUrl) void this.#loadSite()
      this.#online?.applyTeam()
      if (this.#enrollment) void this.enroll()
      this.#hasSite = true
      const opensIn = (this.#site.opens ?? 0) - Date.now()
      if (opensIn > 0) this.#siteTimer = setTimeout(() => this.#loadSite(), Math.min(opensIn + 1000, TIMER_MS_MAX))
    } catch (error) {
      if ((error as { status?: number }).status === 404) this.#hasSite = false
      else if (!this.#isStopped) this.#siteTimer = setTimeout(() => this.#loadSite(), RETRY_MS)
    }
    this.#changed()
  }
}

/** Reloads the page when a chunk fails to load after an upgrade or a network failure. Unsent messages are stored. */
const reload = () => new Promise<never>(() => setTimeout(() => location.reload(), RETRY_MS))
export const loadOnline = () => import('./online.ts').catch(reload)
