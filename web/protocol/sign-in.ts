// Decides whose chat this page shows: it restores or creates the visitor, verifies identities, and logs out.
// Invariant: once the page has named a user, it shows nothing of another user, and sends nothing new as them.
import { AccountStore } from './account-store.ts'
import { ApiError, retryAfterMs } from './api.ts'
import type { AccountBackup } from './chat.ts'
import { clearVisitor } from './logout.ts'
import type { MergedHistory } from './merged-history.ts'
import type { Account, Outbox } from './outbox.ts'
import type { HeldProfile, Profile } from './profile.ts'
import type { Session } from './session.ts'
import type { ChatState, Identity } from './state.ts'
import type { Store } from './store.ts'
import type { VisitorApi } from './visitor-api.ts'
import { withLock } from './with-lock.ts'

const RETRY_MS = 2000
const LONG_WAIT_MS = 10_000
const OUTBOX_POLL_MS = 100
/** How often a sign-in checks whether the anonymous history has loaded, before it continues without it. */
const HISTORY_POLLS_MAX = 30
/** How often a tab whose anonymous token was revoked checks whether another tab has signed in. */
const SIGN_IN_POLLS_MAX = 30

export interface SignInOptions {
  nodes: readonly string[]
  site: string
  store: Store
  outbox: Outbox
  backup?: AccountBackup
  linkToken?: string
  logIn?: (api: VisitorApi) => Promise<Account>
}

/** The parts of the chat that follow its account. */
export interface SignInChat {
  api: VisitorApi
  profile: Profile
  session(): Session | null
  /** Shows this account's session. Null also closes the connection. */
  show(account: Account | null): void
  /** Connects as the outbox's sender. */
  connect(): void
  /** Discards the draft and everything else that the previous user has not sent. */
  onUserLeft(): void
  onStatus(status: ChatState['connection']): void
  onChange(): void
}

/** The user of the last `identify`, until their account is in use. */
interface NamedUser {
  /** Undefined if the token is malformed. */
  user: string | undefined
  profile: HeldProfile
  isRefused: boolean
}

export class SignIn {
  account: Account | null = null
  /** The messages from before this device's last sign-in. */
  earlier: MergedHistory | undefined
  /** The server accepts no new visitors for now. */
  isUnavailable = false
  #options: SignInOptions
  #chat: SignInChat
  #accounts: AccountStore
  #refused: ChatState['refused'] = null
  #named: NamedUser | null = null
  #ready: Promise<void> | null = null
  #pendingVisitor: Promise<void> | null = null
  #retryTimer: ReturnType<typeof setTimeout> | undefined
  #isSavingAccount = false
  #holdsMessages = false
  /** The last `identify` call. Never rejects. */
  #identifying: Promise<void> | undefined
  /** The last request that verified an identity, until its account is in use. Never rejects. */
  #signingIn: Promise<void> | undefined
  /** Counts logouts. A response to a request from before a logout must not log the visitor in again. */
  #logouts = 0

  constructor(options: SignInOptions, chat: SignInChat) {
    this.#options = options
    this.#chat = chat
    this.#accounts = new AccountStore(options.store, options.site, options.backup)
    if (options.linkToken === '') this.#refused = 'link_expired'
  }

  get refused(): ChatState['refused'] {
    return this.#named?.isRefused ? 'identity_refused' : this.#refused
  }

  /** False while messages must wait for the account. */
  get maySend(): boolean {
    return !this.#isSavingAccount && !this.#holdsMessages
  }

  /** Restores the stored visitor, once the rest of the device's data has `loaded`. */
  start(loaded: Promise<unknown>): Promise<void> {
    const restore = async () => {
      const [account, earlier] = await Promise.all([this.#accounts.restore(), this.#readStoredEarlier(), loaded])
      this.earlier = earlier
      if (!account) return
      this.#chat.profile.isPersistent = true
      await this.#setAccount(account)
    }
    this.#ready = restore()
    return this.#ready
  }

  stop(): void {
    this.#ready = null
    clearTimeout(this.#retryTimer)
  }

  /** Switches to the stored account if it is another one. Returns the account that was stored. */
  async followOtherTab(): Promise<Account | undefined> {
    const logouts = this.#logouts
    const account = await this.#accounts.load()
    if (!account) return undefined
    const isNamed = () => !this.#named || (!!account.user && account.user === this.#named.user)
    const isNew = () => logouts === this.#logouts && account.session !== this.account?.session && isNamed()
    if (account.user && this.#isAnonymous && isNew()) {
      // That tab has stored the user's facts, and the messages from before the sign-in.
      const [earlier] = await Promise.all([this.#readStoredEarlier(), this.#chat.profile.useStoredFacts()])
      if (isNew()) this.earlier = earlier
    }
    if (!isNew()) return account
    const named = this.#named
    await this.#setAccount(account)
    if (named?.isRefused) this.#accept(named)
    return account
  }

  /** Messages wait for this write. Otherwise a page that unloads right after sending would lose its conversation. */
  async saveEarlyAccount(): Promise<void> {
    if (!this.account) return
    this.#isSavingAccount = true
    await this.#accounts.save(this.account)
    this.#isSavingAccount = false
    this.#options.outbox.flush()
  }

  /** The visitor's account, once it is restored and any pending request for one has finished. */
  async currentAccount(): Promise<Account | null> {
    await this.#ready
    await this.#identifying
    await this.#pendingVisitor
    return this.#named?.isRefused ? null : this.account
  }

  /** Creates a visitor, unless one exists or the page has named a user. */
  ensureVisitor(): Promise<void> {
    this.#pendingVisitor ??= this.#findOrCreateVisitor().finally(() => {
      this.#pendingVisitor = null
    })
    return this.#pendingVisitor
  }

  /** Uses the visitor that another tab has stored, or creates one. */
  async #findOrCreateVisitor(): Promise<void> {
    const logouts = this.#logouts
    await this.#ready
    if (!this.#ready || this.account || this.#named || logouts !== this.#logouts) return
    if (this.#refused === 'link_expired') return
    clearTimeout(this.#retryTimer)
    this.#chat.onStatus('connecting')
    try {
      // The lock makes two tabs that send their first messages together share one visitor.
      await withLock(`channel_account.${this.#options.site}`, async () => {
        const account = (await this.#accounts.load()) ?? (await this.#createVisitor())
        if (logouts === this.#logouts && !this.account) await this.#setAccount(account)
      })
    } catch (error) {
      const isFinal = error instanceof ApiError && !error.isTemporary
      this.isUnavailable = await isLongOverload(error)
      const reason = this.#options.linkToken ? 'link_expired' : 'identity_required'
      if (isFinal) this.#refused = error.status === 404 ? 'no_site' : reason
      else this.#retryTimer = setTimeout(() => this.ensureVisitor(), await retryDelayMs(error))
      this.#chat.onStatus(isFinal ? 'idle' : 'offline')
    }
  }

  async #createVisitor(): Promise<Account> {
    const { logIn, linkToken: token } = this.#options
    const { api } = this.#chat
    if (logIn) return logIn(api)
    if (token) return { ...(await api.createOrIdentify({ token })), user: userOf({ token }) }
    const account = await api.createOrIdentify()
    this.#accounts.allowBackup(account)
    return account
  }

  /**
   * Calls run in order, and one for another user cancels those before it. Messages, facts, page views and the team that
   * are set in the meantime never reach the session of another verified user.
   */
  identify(identity: Identity): Promise<void> {
    const named = this.#name(userOf(identity))
    const { account } = this
    const left = account && this.#isOtherUser(account) && this.#leave(account)
    const previous = this.#identifying
    const releaseProfile = () => {
      // The account is the user's, or an anonymous one that is merged into theirs.
      if (this.account && this.#named === named) this.#chat.profile.release(named.profile)
    }
    // Release synchronously if possible, so that the facts arrive before the next message.
    releaseProfile()
    const run = async () => {
      await Promise.all([previous, left, this.#ready])
      await this.#pendingVisitor
      releaseProfile()
      if (!named.user || named.user !== this.account?.user) await this.#switchUser(identity, named)
      this.#accept(named)
    }
    const result = run()
    this.#identifying = result.catch(() => {})
    return result
  }

  /** A new token for the same user keeps the data that was set for them. */
  #name(user: string | undefined): NamedUser {
    const { profile } = this.#chat
    let named = this.#named
    if (named && named.user !== user) {
      profile.discard(named.profile)
      if (!this.account || this.#holdsMessages) this.#failMessagesOf(named)
      named = null
    }
    named ??= { user, profile: profile.hold(), isRefused: false }
    named.isRefused = false
    this.#named = named
    this.#chat.onChange()
    return named
  }

  #accept(named: NamedUser) {
    if (this.#named !== named) return
    this.#named = null
    this.#chat.profile.release(named.profile)
    this.#chat.onChange()
  }

  /** Only that user can see these messages, and send them again. */
  #failMessagesOf({ user = '' }: NamedUser) {
    this.#options.outbox.failOwn({ visitor: '', session: '', token: '', user })
  }

  #isOtherUser({ user }: Account): boolean {
    return !!user && !!this.#named && user !== this.#named.user
  }

  /** Removes a user from this device. Their unsent messages keep their token, and a later connection delivers them. */
  #leave(account: Account): Promise<void> {
    const cleared = this.#clearAccount(account)
    this.#options.outbox.sendAs(null)
    this.#chat.profile.replaceVisitor()
    this.#chat.onUserLeft()
    return cleared
  }

  async #switchUser(identity: Identity, named: NamedUser): Promise<void> {
    const { outbox } = this.#options
    // The merge revokes the anonymous token, so a page that has just loaded must read that history first.
    for (let polls = 0; polls < HISTORY_POLLS_MAX && this.#awaitsAnonymousHistory; polls++) await sleep(OUTBOX_POLL_MS)
    // Deliver unsent messages before the merge. Afterward, they would open a new conversation in the old session.
    while (this.#ready && this.#isAnonymous && outbox.unsent.length) await sleep(OUTBOX_POLL_MS)
    // From here on, a message must wait for the session in which an anonymous chat continues.
    this.#holdsMessages = this.#isAnonymous
    const signingIn = this.#signIn(identity, named).finally(() => {
      this.#holdsMessages = false
      outbox.flush()
    })
    this.#signingIn = signingIn.catch(() => {})
    await signingIn
  }

  async #signIn(identity: Identity, named: NamedUser): Promise<void> {
    const { log, theirRead = 0, myRead = null } = this.#chat.session() ?? {}
    const verified = await this.#verifyIdentity(identity, named)
    if (!verified) return
    const { isMerged, ...account } = verified
    if (this.#named === named) {
      void this.saveEarlier(isMerged && log ? { events: log.events, theirRead, myRead } : undefined)
      this.#chat.profile.isPersistent = true
      await this.#setAccount({ ...account, user: named.user })
    } else if (isMerged && this.account) {
      // The anonymous chat now belongs to a user whom the page no longer names.
      this.#options.outbox.dropSender()
      await this.#leave(this.account)
    }
  }

  /** Retries until a node accepts or rejects the proof. Returns null if the page no longer names the user. */
  async #verifyIdentity(identity: Identity, named: NamedUser): Promise<(Account & { isMerged: boolean }) | null> {
    while (this.#named === named) {
      try {
        return await this.#chat.api.createOrIdentify(identity, this.account?.token)
      } catch (error) {
        if (!(error instanceof ApiError && error.isTemporary) || !this.#ready) {
          named.isRefused = true
          if (this.#named === named) this.#failMessagesOf(named)
          this.#chat.onChange()
          throw error
        }
        if (!this.account) this.#chat.onStatus('offline')
        await sleep(await retryDelayMs(error))
      }
    }
    return null
  }

  get #isAnonymous(): boolean {
    return !!this.account && !this.account.user
  }

  get #awaitsAnonymousHistory(): boolean {
    const session = this.#chat.session()
    return !!this.#ready && !!session && this.#isAnonymous && (!session.hasHistory || session.myRead === null)
  }

  /** If this replaces a verified visitor, their facts and their draft are discarded. */
  async #setAccount(account: Account): Promise<void> {
    if (this.#ready === null) return
    if (this.#isOtherUser(account)) return this.#leave(account)
    const { profile } = this.#chat
    if (this.account?.user && account.session !== this.account.session) {
      profile.replaceVisitor()
      this.#chat.onUserLeft()
    } else if (this.account && account.session !== this.account.session) profile.keepPageFacts()
    this.account = account
    this.#refused = null
    this.isUnavailable = false
    this.#chat.show(account)
    // Store the account before sending, because a retry after a reload must come from the same visitor.
    if (profile.isPersistent) await this.#accounts.save(account)
    const { outbox } = this.#options
    if (this.account === account) {
      if (this.#holdsMessages && outbox.unsent.length) outbox.dropSender()
      await outbox.identify(account)
    }
    if (this.#ready !== null && this.account === account) this.#chat.connect()
  }

  /** The connection's token is no longer valid, because the visitor has signed in, logged out or was erased. */
  async handleUnauthorized(): Promise<void> {
    const { outbox, logIn, linkToken } = this.#options
    const isCurrentAccount = outbox.sender.who?.token === this.account?.token
    if (logIn && this.account?.user) return this.#renewLogin(isCurrentAccount ? null : this.account)
    outbox.dropSender()
    if (!isCurrentAccount) return this.#chat.connect()
    const { account } = this
    if (account && !account.user) await this.#waitForSignIn(account)
    if (account !== this.account) return
    if (linkToken) {
      this.#refused = 'link_expired'
      outbox.clear()
    } else if (account?.user) this.#chat.onUserLeft()
    this.#chat.profile.replaceVisitor()
    await this.#clearAccount()
    if (logIn || outbox.unsent.length) await this.ensureVisitor()
  }

  /** A sign-in revokes the anonymous token, which can become known before this tab or another has the new one. */
  async #waitForSignIn(anonymous: Account): Promise<void> {
    await this.#signingIn
    for (let polls = 0; polls < SIGN_IN_POLLS_MAX && this.#ready && this.account === anonymous; polls++) {
      if ((await this.followOtherTab())?.token !== anonymous.token) return
      await sleep(OUTBOX_POLL_MS)
    }
  }

  /** Sends the unsent messages under the user's `newer` login, or else gets a new one. */
  async #renewLogin(newer: Account | null): Promise<void> {
    this.#options.outbox.releaseSenders()
    if (newer) return this.#setAccount(newer)
    await this.#clearAccount()
    await this.ensureVisitor()
  }

  async logout(): Promise<void> {
    const { store, nodes, site, outbox } = this.#options
    this.#logouts++
    this.#named = null
    await this.#ready
    const token = this.account?.token
    clearTimeout(this.#retryTimer)
    outbox.clear()
    this.#chat.profile.clear()
    const [{ revoked }] = await Promise.all([clearVisitor(store, nodes, site, token), this.#clearAccount()])
    await revoked
  }

  async #clearAccount(account = this.account): Promise<void> {
    this.account = null
    this.isUnavailable = false
    this.#chat.show(null)
    this.#chat.onStatus('idle')
    await this.saveEarlier(undefined)
    if ((await this.#accounts.load())?.token === account?.token) await this.#accounts.save(undefined)
  }

  #readStoredEarlier(): Promise<MergedHistory | undefined> {
    return this.#options.store.get<MergedHistory>(['earlier', this.#options.site]).catch(() => undefined)
  }

  async saveEarlier(earlier: MergedHistory | undefined): Promise<void> {
    this.earlier = earlier
    await this.#options.store.write([[['earlier', this.#options.site], earlier]]).catch(() => {})
  }
}

/**
 * Returns the site's user ID without verifying it. That is safe, because the ID is stored only with a token, which the
 * node issues after verifying the identity.
 */
export function userOf(identity: Identity): string | undefined {
  if ('hmac' in identity) return identity.hmac.user
  try {
    const [, claims = ''] = identity.token.split('.')
    return JSON.parse(atob(claims.replace(/-/g, '+').replace(/_/g, '/'))).sub
  } catch {
    return undefined
  }
}

const sleep = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))
const retryDelayMs = async (error: unknown) =>
  (error instanceof ApiError && retryAfterMs(await error.problem())) || RETRY_MS

/** A node with a full disk or quota returns `overloaded` with a long delay. A short delay means a load peak. */
async function isLongOverload(error: unknown): Promise<boolean> {
  const problem = error instanceof ApiError ? await error.problem() : {}
  return problem.error?.code === 'overloaded' && (retryAfterMs(problem) ?? 0) >= LONG_WAIT_MS
}
