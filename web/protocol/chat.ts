// The visitor's chat, as pages use it: a state to draw and things to do. What is sent is safe in the outbox at once; the talk
// with the nodes is in online.ts, which comes a moment later.

import { type ChatActions, FILES_MAX, TEXT_BYTES_MAX } from './actions.ts'
import { loadSite, UNKNOWN_SITE } from './api.ts'
import type { SendBody, SessionEvent } from './frames.ts'
import { Observable } from './observable.ts'
import type { Online } from './online.ts'
import { Outbox, randomId } from './outbox.ts'
import { reuseUnchanged } from './reuse.ts'
import type { Agent, ChatState, Facts, Identity, SuggestionEntry, Translations } from './state.ts'
import { deferredStore, memoryStore, openStore, type Store } from './store.ts'
import type { Connect } from './transport.ts'
import type { Page } from './visit.ts'
import { onWake } from './wake.ts'

export * from './actions.ts'
export * from './state.ts'

export interface ChatOptions {
  /** Where the node is, with the sub-path of a proxy: `https://chat.example/desk/`. */
  base: string
  site: string
  /** Other nodes to go on with when this one does not answer. */
  nodes?: readonly string[]
  /** More nodes, which any host page may have chosen: see host-nodes.ts. */
  hostNodes?: readonly string[]
  locale?: string
  /** The site's fingerprint. With it, the chat is end-to-end encrypted or does not work at all. */
  fingerprint?: string
  /** `device` keeps what is needed to go on after a reload; `memory` keeps nothing. Falls back to `memory` where browsers forbid it. */
  storage?: 'device' | 'memory'
  /** Connects before the visitor acts, so that triggers and invitations reach them. Default: if the site has triggers. */
  isProactive?: boolean
  /** A second copy of an anonymous visitor's account, for browsers that clear the store. */
  backup?: AccountBackup
  /** Set when an earlier page did not finish a logout. The chat finishes it before it reads the store, then calls this. */
  onLogoutFinished?: () => void
  /** Another way to the node, another place to keep things. */
  connect?: Connect
  store?: Store
}

export interface AccountBackup {
  /** The saved account as JSON, if there is one. */
  saved: string | null
  /** Called when the device may keep the visitor. Null deletes the copy, and undefined leaves it unchanged. */
  save(account: string | null | undefined): void
}

/** Messages that may wait for a network. */
const UNSENT_MAX = 500
const TYPING_EVERY_MS = 1000
const AGAIN_MS = 2000
const SITE_STALE_MS = 60_000
const TIMER_MS_MAX = 2 ** 31 - 1

/** Before anything is known. */
const BLANK = {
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
  /** Hears of what happens in the session from now on, once each. */
  onLive: (event: SessionEvent) => void = () => {}
  /** The device's store did not open, so a logout cannot delete what it holds. */
  isStoreUnavailable = false
  #options: ChatOptions
  #nodes: string[]
  #store: Store
  #outbox: Outbox
  #online: Online | null = null
  /** Resolves when there is a way to the nodes. */
  #whenOnline: Promise<Online>
  #setOnline: (online: Online) => void = () => {}
  #state: ChatState | null = null
  #notifiedState: ChatState | null = null
  #isStale = true
  #isStopped = false
  #site = UNKNOWN_SITE
  #hasSite = true
  #siteAt = 0
  #enrollment: 'wanted' | 'started' | undefined
  #greeting: Translations | undefined
  /** The team that the page wants, until its id is known. */
  #team: string | null | undefined
  #draft = ''
  #typingTimer: ReturnType<typeof setTimeout> | undefined
  #siteTimer: ReturnType<typeof setTimeout> | undefined
  #stopWaking = () => {}

  constructor(options: ChatOptions) {
    super()
    const { base, site, nodes = [], hostNodes, storage, store, locale, onLogoutFinished } = options
    this.#options = options
    this.#nodes = [base, ...nodes]
    const onFallback = () => {
      this.isStoreUnavailable = true
    }
    const open = async (name?: string) => (storage === 'memory' ? memoryStore() : openStore(onFallback, name))
    const choose = async (named: readonly string[]) => {
      const [chosen, allowed] = await (await loadOnline()).chooseStore(site, named, open)
      this.#nodes.push(...allowed)
      return chosen
    }
    const device = store ?? deferredStore(hostNodes?.length ? choose(hostNodes) : open())
    const forgetting =
      onLogoutFinished &&
      loadOnline()
        .then(({ clearVisitor }) => clearVisitor(device, this.#nodes, site))
        .then(onLogoutFinished)
    this.#store = forgetting ? deferredStore(forgetting.then(() => device)) : device
    this.#whenOnline = new Promise(resolve => {
      this.#setOnline = resolve
    })
    this.#outbox = new Outbox(this.#store, site, {
      request: (body, onAnswer) => this.#online?.send(body, onAnswer) ?? false,
      onAck: (entry, ack) => this.#online?.handleAck(entry, ack),
      onChange: () => this.#changed(),
      onSpeaker: () => this.#online?.restart(),
    })
    if (locale) this.about({ language: locale })
  }

  /** Reads what the device keeps, asks what the site is like, and connects if the visitor is known. */
  async start(): Promise<void> {
    this.#stopWaking = onWake(() => this.#wake())
    void this.#loadSite()
    const { Online } = await loadOnline()
    const parts = {
      ...this.#options,
      nodes: this.#nodes,
      store: this.#store,
      outbox: this.#outbox,
      siteInfo: () => this.#site,
    }
    const online = new Online(parts, { onChange: () => this.#changed(), onLive: event => this.#handleLiveEvent(event) })
    const savedDraft = await this.#store.get<string>(this.#draftKey).catch(() => undefined)
    // A separate statement, because the draft may be set during the read.
    this.#draft ||= savedDraft ?? ''
    if (this.#isStopped) return
    this.#online = online
    this.#setOnline(online)
    await online.start()
    if (this.#options.isProactive) void online.connectEarly()
  }

  /** Ends everything; the state stays as it is. */
  stop(): void {
    this.#isStopped = true
    this.#stopWaking()
    this.#online?.stop()
    clearTimeout(this.#typingTimer)
    clearTimeout(this.#siteTimer)
  }

  /** Does it now, or as soon as there is a way to the nodes. */
  #withOnline(action: (online: Online) => void) {
    if (this.#online) action(this.#online)
    else void this.#whenOnline.then(action)
  }

  // --- the state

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
      ...BLANK,
      ...this.#online?.computeState(agentOf),
      site,
      draft: this.#draft,
      greeting: this.#greeting,
    }
    return this.#hasSite ? state : { ...state, refused: 'no_site' }
  }

  // --- what screens do

  send(text: string, { files = [], replyTo }: { files?: readonly string[]; replyTo?: number } = {}): string | null {
    const isTooLong = new TextEncoder().encode(text).length > TEXT_BYTES_MAX
    if (isTooLong || files.length > FILES_MAX || this.#outbox.unsent.length >= UNSENT_MAX) return null
    const sent = this.#online?.uploads.take(files) ?? []
    if (!text.trim() && !sent.length) return null
    const body: SendBody = { text }
    if (sent.length) body.attachments = sent.map(({ id }) => id)
    if (replyTo) body.reply_to = replyTo
    this.typing('')
    this.#withOnline(online => online.activate())
    if ((this.state.conversation?.state ?? 'ended') === 'ended')
      this.#withOnline(({ profile }) => profile.setOpeningPage())
    const { cid } = this.#outbox.add(body, sent)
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
    this.#withOnline(online => {
      online.activate()
      online.uploads.add(key, file)
    })
    return key
  }

  cancelUpload(key: string): void {
    this.#withOnline(({ uploads }) => uploads.cancel(key))
  }

  typing(draft: string): void {
    if (draft === this.#draft) return
    this.#draft = draft
    this.#changed()
    const tell = () => {
      this.#typingTimer = undefined
      this.#store.write([[this.#draftKey, this.#draft || undefined]]).catch(() => {})
      this.#online?.sendTyping(this.#draft)
    }
    if (draft) this.#typingTimer ??= setTimeout(tell, TYPING_EVERY_MS)
    else {
      clearTimeout(this.#typingTimer)
      tell()
    }
  }

  get #draftKey() {
    return ['draft', this.#options.site]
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
    const { card, items } = this.state
    const of = items.find(({ key }) => key === card?.key)?.seq
    if (card?.kind === 'invitation' && of) this.#outbox.add({ decline: { of } })
    this.read()
  }

  async loadEarlier(): Promise<void> {
    await this.#online?.session?.load()
  }

  about(facts: Facts): void {
    this.#withOnline(({ profile }) => profile.setFacts(facts))
    this.#changed()
  }

  /** By its id, or by its name in any letter case once the site has said which teams it has. */
  setTeam(team: string | null): void {
    this.#team = team
    this.#applyTeam()
  }

  #applyTeam() {
    if (this.#team === undefined) return
    const wanted = this.#team?.trim().toLowerCase() || null
    const isId = !wanted || /^t\d+$/.test(wanted)
    const team = isId ? wanted : this.#site.teams.find(({ name }) => name.toLowerCase() === wanted)?.team
    if (team === undefined) return
    this.#team = undefined
    this.#withOnline(({ profile }) => profile.setTeam(team))
    this.#changed()
  }

  /** The page that the visitor looks at now. */
  visit(page: Page): void {
    this.#withOnline(({ profile }) => profile.visit(page))
  }

  /** How far that page was scrolled, 0 to 100. */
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

  /** The visitor proves who they are; what they said before is merged into their one session. Rejects when the proof is refused. */
  async identify(identity: Identity): Promise<void> {
    // Without a pause if possible, so that facts which the page sets next count for this visitor.
    return (this.#online ?? (await this.#whenOnline)).identify(identity)
  }

  /** Ends this device's access and forgets everything that it keeps. */
  async logout(): Promise<void> {
    const online = await this.#whenOnline
    this.typing('')
    return online.logout()
  }

  // --- the page and the site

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

  /** Loads the site's status past the browser's cache, because agents come and go. */
  refreshSite(): void {
    if (this.#site.isLoaded) void this.#loadSite({ cache: 'no-cache' })
  }

  #wake() {
    this.#online?.wake()
    if (Date.now() - this.#siteAt > SITE_STALE_MS) void this.#loadSite()
  }

  #handleLiveEvent(event: SessionEvent) {
    // Somebody new: their name and face came after this page.
    const { agents } = this.#site
    if (event.kind === 'assigned' && agents.length && !agents.some(({ agent }) => agent === event.agent))
      void this.#loadSite()
    this.onLive(event)
  }

  async #loadSite(init?: RequestInit): Promise<void> {
    clearTimeout(this.#siteTimer)
    this.#siteAt = Date.now()
    try {
      const isFirst = !this.#site.isLoaded
      this.#site = await loadSite(this.#nodes, this.#options.site, init)
      if (isFirst && this.#site.hasTriggers && this.#options.isProactive !== false)
        this.#withOnline(online => online.connectEarly())
      this.#applyTeam()
      if (this.#enrollment) void this.enroll()
      this.#hasSite = true
      const opensIn = (this.#site.opens ?? 0) - Date.now()
      if (opensIn > 0) this.#siteTimer = setTimeout(() => this.#loadSite(), Math.min(opensIn + 1000, TIMER_MS_MAX))
    } catch (error) {
      if ((error as { status?: number }).status === 404) this.#hasSite = false
      else if (!this.#isStopped) this.#siteTimer = setTimeout(() => this.#loadSite(), AGAIN_MS)
    }
    this.#changed()
  }
}

/** A part of this page is not to be had any more, or the network went away just now: what was sent is on the device. */
const reload = () => new Promise<never>(() => setTimeout(() => location.reload(), AGAIN_MS))
export const loadOnline = () => import('./online.ts').catch(reload)
