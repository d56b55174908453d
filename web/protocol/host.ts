// The panel's end of the channel to the host page. It forwards the page's commands to the chat, and the chat's events
// to the page. The other end is in loader/.

import { type EarlyStart, HELLO, type Look, type ToLoader, type ToPanel } from '../loader/messages.ts'
import type { BootOptions } from '../npm/index.d.ts'
import { Chat, type ChatOptions, loadOnline } from './chat.ts'
import { Observable } from './observable.ts'

/** How often an open panel checks whether an agent is online. */
const REFRESH_MS = 30_000

export type StartOptions = Omit<BootOptions, 'site'> & Pick<ChatOptions, 'linkToken' | 'logIn' | 'onRetry' | 'store'>
export type StartChat = typeof startChat

/** The state that the host page controls. */
export interface HostState {
  /** `closed`: the panel is hidden. `card`: only a card above the bubble is visible. `open`: the panel is visible. */
  view: 'closed' | 'card' | 'open'
  /** The panel covers the whole screen, as on phones. */
  isFullScreen: boolean
  /** The panel was open on the previous page, so it does not take the focus. */
  isRestored?: boolean
  /** The panel is a page of its own, and cannot be closed. */
  isStandalone?: boolean
  /** Nothing may be stored on the device. */
  isEphemeral?: boolean
  /** Counts the messages that have arrived while this page was open. */
  received?: number
  locale: string
  theme: 'light' | 'dark' | 'auto'
  /** The composer text from `prefill`. `count` increases with each call, so that the same text can be set twice. */
  prefill: { text: string; count: number } | null
}

export interface HostActions {
  readonly state: HostState
  subscribe(listener: (state: HostState) => void): () => void
  /** Called by the panel's close button and by `Esc`. The focus returns to the bubble. */
  close(): void
  /** Opens the panel after a click on the card. */
  open(): void
  /**
   * Shows the panel's document as a card above the bubble, with this height in CSS pixels. Null hides the card. Does
   * nothing while the panel is open.
   */
  showCard(height: number | null): void
  /** The bubble appears after the first call. */
  setLook(look: Look): void
}

/**
 * The entry point for `web/widget/`: `const { chat, host } = await connectHost()`. Resolves when the host page has sent
 * its options. The chat is then started and connected to the page's commands and events.
 */
export async function connectHost(): Promise<{ chat: Chat; host: HostActions }> {
  if (parent === window) return (await import('./own-page.ts')).openOwnPage(startChat, siteFromUrl())
  const [[, options, hasPendingLogout, storedVisitor], port] = await new Promise<[EarlyStart, MessagePort]>(resolve => {
    let early: EarlyStart | undefined
    addEventListener('message', ({ data, source, ports: [port] }) => {
      if (source !== parent) return
      if (data === HELLO && early && port) resolve([early, port])
      else if (Array.isArray(data) && data[0] === HELLO) early = data as EarlyStart
    })
  })
  const started = startChat(options, port, hasPendingLogout, storedVisitor)
  port.postMessage(['hello'] satisfies ToLoader)
  return started
}

/**
 * Only the URL may name the site, because the node uses the URL to decide which pages may embed the widget.
 * Returns '', which matches no site, unless the URL names exactly one.
 */
function siteFromUrl(): string {
  const [site, ...others] = new URLSearchParams(location.search).getAll('site')
  if (site === undefined) return parent === window ? 'demo' : ''
  return others.length > 0 ? '' : site
}

function startChat(
  options: StartOptions,
  port: MessagePort | null,
  hasPendingLogout = false,
  storedVisitor?: string | null,
): { chat: Chat; host: Host } {
  const { nodes, storage, proactive, facts, team, identity, fingerprint } = options
  const site = siteFromUrl()
  const onLogoutFinished = hasPendingLogout ? () => host.post('logged out', chat.isStoreUnavailable) : undefined
  const locale = options.locale || navigator.language
  const base = new URL('..', location.href).href
  const isEphemeral = storage === 'memory'
  const backup =
    storedVisitor === undefined || isEphemeral
      ? undefined
      : { saved: storedVisitor, save: (account?: string | null) => host.post('visitor', account) }
  const chat: Chat = new Chat({
    base,
    site,
    hostNodes: nodes,
    storage,
    locale,
    isProactive: proactive,
    onLogoutFinished,
    backup,
    fingerprint,
    // A host page cannot set these.
    ...(parent === window && {
      linkToken: options.linkToken,
      logIn: options.logIn,
      onRetry: options.onRetry,
      store: options.store,
    }),
  })
  const host: Host = new Host(chat, port, { locale, theme: options.theme ?? 'auto', isEphemeral })
  // Transcripts and emails use the visitor's time zone.
  chat.about({ timezone: Intl.DateTimeFormat().resolvedOptions().timeZone, ...facts })
  if (team) chat.setTeam(team)
  void loadOnline().then(({ reportEvents }) =>
    reportEvents(chat, (event, detail) => host.emit(...(['event', event, detail] as ToLoader))),
  )
  void chat.start()
  if (identity) host.handleCommand(['identify', identity])
  return { chat, host }
}

type Commands = {
  [M in ToPanel as M[0]]: M extends [string, ...infer D] ? (...details: D) => void : never
}

class Host extends Observable<HostState> implements HostActions {
  state: HostState
  #chat: Chat
  #port: MessagePort | null

  constructor(chat: Chat, port: MessagePort | null, initial: Pick<HostState, 'locale' | 'theme' | 'isEphemeral'>) {
    super()
    this.#chat = chat
    this.#port = port
    this.state = { view: port ? 'closed' : 'open', isFullScreen: !port, isStandalone: !port, prefill: null, ...initial }
    if (port) port.onmessage = ({ data }) => this.handleCommand(data)
    setInterval(() => this.state.view === 'open' && !document.hidden && chat.refreshSite(), REFRESH_MS)
  }

  post(...message: ToLoader): void {
    this.#port?.postMessage(message)
  }

  emit(...event: ToLoader): void {
    if (event[1] === 'message:received') this.#set({ received: (this.state.received ?? 0) + 1 })
    this.post(...event)
  }

  close(): void {
    this.post('close')
  }

  open(): void {
    this.post('open')
  }

  showCard(height: number | null): void {
    this.post('card', height)
  }

  setLook(look: Look): void {
    this.post('look', look)
  }

  #set(change: Partial<HostState>) {
    this.state = { ...this.state, ...change }
    this.notify(() => this.state)
  }

  /** Runs a command from the host page. */
  handleCommand([name, ...details]: ToPanel): void {
    const command = this.#commands[name as keyof Commands] as ((...details: unknown[]) => void) | undefined
    command?.(...details)
  }

  #commands: Commands = {
    view: (view, isSmall, isRestored) => {
      if (view === 'open' && this.state.view !== view) {
        this.#chat.refreshSite()
        void this.#chat.enroll()
      }
      this.#set({ view, isFullScreen: isSmall && view === 'open', isRestored })
    },
    visit: page => this.#chat.visit(page),
    scroll: percent => this.#chat.scrolled(percent),
    send: text => void this.#chat.send(text),
    prefill: text => this.#set({ prefill: { text, count: (this.state.prefill?.count ?? 0) + 1 } }),
    setLocale: locale => {
      this.#chat.about({ language: locale })
      this.#set({ locale })
    },
    setTheme: theme => this.#set({ theme }),
    setTeam: team => this.#chat.setTeam(team),
    track: (name, value = new Date().toISOString()) => this.#chat.about({ [name]: value }),
    conversion: goal => this.#chat.convert(goal),
    label: label => this.#chat.about({ label }),
    update: ({ facts, team, locale, theme, identity }) => {
      // Identify first, so that the facts apply to the new visitor.
      if (identity) this.handleCommand(['identify', identity])
      if (facts) this.#chat.about(facts)
      if (team !== undefined) this.#chat.setTeam(team)
      if (locale) this.handleCommand(['setLocale', locale])
      if (theme) this.handleCommand(['setTheme', theme])
    },
    identify: identity => {
      this.#chat.identify(identity).catch(() => this.post('event', 'error', { reason: 'identity_refused' }))
    },
    shutdown: () => {
      // The visitor's data is deleted from this device even if no node can be reached.
      const done = () => this.post('gone', this.#chat.isStoreUnavailable)
      this.#chat.logout().then(done, done)
    },
  }
}
