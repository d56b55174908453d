// App mode: the chat page in the web view of an app, `/widget/?site=NAME&app=1`. It takes the place of the loader, and
// relays commands and events between the app and the panel.
// Invariant: a page shows nothing stored until the app has named its user, and serves only that user. Another user
// loads a new page.
import type { ToLoader, ToPanel } from '../../loader/messages.ts'
import type { BootOptions } from '../../npm/index.d.ts'
import { readLink } from '../chat-link.ts'
import type { StartChat } from '../host.ts'
import { userOf } from '../online.ts'
import { deferredStore, openStore, type Store } from '../store.ts'
import { type AppCommand, emit, hasBridge, receiveCommands } from './bridge.ts'
import { type AppIdentity, IdentityRequests } from './identity-requests.ts'
import { relayLink } from './links.ts'
import { AppLogins } from './logins.ts'

/** The commands that the panel runs in the same way as for a host page. */
const PANEL_COMMANDS = ['send', 'prefill', 'setLocale', 'setTheme', 'setTeam', 'track', 'label', 'conversion']
const DOUBLE_TAP_MS = 500

type Started = ReturnType<StartChat>

export function openAppPage(startChat: StartChat, site: string): Started {
  if (hasBridge()) return new AppPage(startChat, site).started
  console.warn('Everdesk: app mode needs a bridge named "everdesk", or ReactNativeWebView.')
  return startChat({ ...readLink().options, storage: 'memory', linkToken: '' }, null)
}

class AppPage {
  readonly started: Started
  #requests = new IdentityRequests(emit)
  #logins: AppLogins
  /** Identifies the user's data on this device. Undefined until the app has answered. */
  #user: string | undefined
  /** The user in the app's last answer since a sign-out. */
  #unconfirmedUser: string | undefined
  #closeTappedAt = Number.NEGATIVE_INFINITY
  #isOpen = true
  #isLeaving = false

  constructor(startChat: StartChat, site: string) {
    const { options, page, text } = readLink()
    const base = new URL('..', location.href).href
    this.#logins = new AppLogins(deferredStore(openStore()), { base, site, fingerprint: options.fingerprint })
    const { port1, port2 } = new MessageChannel()
    port1.onmessage = ({ data }) => this.#handleMessage(data)
    const store = deferredStore(this.#openUserStore(site))
    this.started = startChat(
      { ...options, store, logIn: api => this.#requests.logIn(api), onRetry: () => this.#requests.repeat() },
      port2,
    )
    this.#toPanel('view', 'open', true)
    this.#toPanel('visit', page)
    if (text) this.#toPanel('prefill', text)
    receiveCommands(command => this.#run(command))
    addEventListener('click', event => relayLink(event, emit), { capture: true })
    // The app may have another user by the time that a browser reuses this page.
    addEventListener('hashchange', () => this.#reload())
    addEventListener('pagehide', () => this.#leave())
    addEventListener('pageshow', ({ persisted }) => persisted && location.reload())
  }

  async #openUserStore(site: string): Promise<Store> {
    const user = keyOf(await this.#requests.next())
    const store = await this.#logins.open(user)
    if (await store.get(['account', site]).catch(() => undefined)) this.#requests.discard()
    void this.#logins.endOthers(user)
    return store
  }

  #run([name, ...args]: AppCommand) {
    if (this.#isLeaving) return
    if (name === 'identify') this.#identify(args[0])
    else if (name === 'update') this.#update(args[0] as Partial<BootOptions>)
    else if (name === 'shutdown') void this.#shutDown()
    else if (name === 'open' || name === 'close') this.#show(name === 'open')
    else if (name === 'toggle') this.#show(!this.#isOpen)
    else if (name === 'page') this.#toPanel('visit', { ...readLink().page, ...(args[0] as object) })
    else if (PANEL_COMMANDS.includes(name)) this.#toPanel(...([name, ...args] as ToPanel))
    else console.warn(`Everdesk: app mode has no command "${name}".`)
  }

  #identify(given: unknown) {
    // Only null is a guest, so that a mistake in the app cannot make its user anonymous.
    const identity = typeof given === 'object' ? (given as AppIdentity) : { token: '' }
    const user = keyOf(identity)
    if (!this.#confirm(user)) return emit('identity:requested')
    // The app may still show the count of an earlier page or user.
    if (user !== this.#user) emit('unread', { count: 0 })
    this.#user ??= user
    if (user !== this.#user) return void this.#reload()
    const wasRequested = this.#requests.answer(identity)
    if (!wasRequested && this.started.chat.state.refused) void this.#reload()
  }

  /** A token that the app requested before a sign-out can arrive after it, so two answers in a row must agree. */
  #confirm(user: string): boolean {
    if (!history.state?.isSignedOut) return true
    const isConfirmed = user === keyOf(null) || user === this.#unconfirmedUser
    this.#unconfirmedUser = user
    if (isConfirmed) history.replaceState(null, '')
    return isConfirmed
  }

  #update({ identity, ...others }: Partial<BootOptions>) {
    if (identity !== undefined) this.#identify(identity)
    if (!this.#isLeaving) this.#toPanel('update', others)
  }

  async #shutDown() {
    this.#leave()
    history.replaceState({ isSignedOut: true }, '')
    await this.#logins.endAll()
    emit('unread', { count: 0 })
    emit('shutdown')
    reloadWhenOnline()
  }

  /** Messages are marked as read only while the chat is open. */
  #show(isOpen: boolean) {
    if (isOpen === this.#isOpen) return
    this.#isOpen = isOpen
    this.#toPanel('view', isOpen ? 'open' : 'closed', true)
    emit(isOpen ? 'open' : 'close')
  }

  #handleMessage(message: ToLoader) {
    if (this.#isLeaving) return
    if (message[0] === 'event') emit(message[1], message[2])
    else if (message[0] === 'close') this.#handleCloseButton()
  }

  #handleCloseButton() {
    if (this.#isOpen) this.#show(false)
    // The app may have shown the web view again without sending `open`. A double tap must not close two screens.
    else if (performance.now() - this.#closeTappedAt > DOUBLE_TAP_MS) emit('close')
    this.#closeTappedAt = performance.now()
  }

  #toPanel(...message: ToPanel) {
    this.started.host.handleCommand(message)
  }

  async #reload() {
    this.#leave()
    await this.#logins.close()
    reloadWhenOnline()
  }

  #leave() {
    this.#isLeaving = true
    this.started.chat.stop()
    document.body.style.display = 'none'
  }
}

/** Offline, a reload would leave the web view on its error page. */
function reloadWhenOnline() {
  if (navigator.onLine) location.reload()
  else addEventListener('online', () => location.reload(), { once: true })
}

/** An identity that names no user gets a key that no login has, and the node refuses it. */
function keyOf(identity: AppIdentity): string {
  if (!identity) return 'guest'
  try {
    return `user ${userOf(identity) ?? ''}`
  } catch {
    return 'user '
  }
}
