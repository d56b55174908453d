// The console's UI state and the agent's actions, including the choice of which conversation opens next.

import type { SiteResponse, SiteSchema } from '../api/schemas.ts'
import type { Offer } from '../protocol/agent-frames.ts'
import { ApiError } from '../protocol/api.ts'
import type { EmailEnvelope } from '../protocol/frames.ts'
import { Observable } from '../protocol/observable.ts'
import type { BulkRunner } from './bulk/runner.ts'
import { Selection } from './bulk/selection.ts'
import type { AssistTask } from './conversation/assist-tasks.ts'
import type { Desk, Recipient } from './desk/desk.ts'
import { hasContent, type Mode } from './desk/drafts.ts'
import { hasRecipient } from './desk/envelope.ts'
import { entryKey, type ListEntry, type ListState, type Lists, seqOf } from './desk/lists.ts'
import {
  hasOwnership,
  isAbsent,
  isClaimable,
  isEmailTicket,
  isReopenedByReply,
  isTicket,
  needsReopening,
} from './desk/ownership.ts'
import type { MessageItem } from './desk/timeline.ts'
import { type Filters, filterView, type SavedView, type ViewId } from './desk/views.ts'
import { ListPlace } from './list/place.ts'
import { canChange, isSupervisor } from './permissions.ts'
import { isPage, type Page, type Route } from './route.ts'
import { isPhone } from './use-screen.ts'

export type Dialog =
  | 'palette'
  | 'shortcuts'
  | 'transfer'
  | 'snooze'
  | 'labels'
  | 'filter'
  | 'saveView'
  | 'account'
  | 'outOfOffice'
  | 'changeCustomer'
  | 'merge'
  | 'awaiting'
  | 'signOut'
  | BulkDialog
export type BulkDialog = 'bulkResolve' | 'bulkAssign' | 'bulkLabel' | 'bulkSnooze'

export interface ScreenState {
  /** The session that is open. */
  activeSession: string | null
  /** The message to scroll to. Each request is a new object, so that the same message can be requested again. */
  target: { seq: number } | null
  /** While a page is shown, no conversation is open. */
  page: { name: Page; session: string | null } | null
  /** The session that the transfer dialog assigns, if it was opened from a page. */
  assigningSession: string | null
  /** The session that the agent is claiming. Its composer shows the reply field before the assignment completes. */
  claimedSession: string | null
  dialog: Dialog | null
  /** The forward, or the reply in a side conversation, that is written in place of the open ticket's composer. */
  side: SideEmail | null
  /** The action that can currently be undone. */
  undo: Undo | null
  /** The pane that is shown as an overlay in a narrow window. */
  overlay: 'side' | 'visitor' | null
  /** Whether the visitor pane is shown in a window that is wide enough for it. */
  showsVisitorPane: boolean
  /** Why the last action failed. It is shown until the next action. */
  actionError:
    | 'reassigned'
    | 'at_capacity'
    | 'unavailable'
    | 'failed'
    | 'no_bot'
    | 'too_late'
    | 'not_stopped'
    | 'new_message'
    | null
}

/** `forwards` has the keys of the chosen messages. */
export type SideEmail = { forwards: readonly string[]; subject: string } | { session: string; replyTo?: number }

export interface Undo {
  session: string
  conversation: number
  outcome: 'resolved' | 'snoozed' | 'waiting' | 'spam'
  name: string | null
  /** The view that listed the conversation. */
  view: ViewId
  /** Set if the action also sent an email, which follows this event. */
  emailAfter?: number | undefined
}

/** The details of a resolve, and the reply if it is a Send and resolve. */
interface AdvanceOptions {
  withFocus?: boolean
  /** The agent has answered the `awaiting` dialog. */
  isConfirmed?: boolean
  email?: EmailEnvelope | undefined
  emailAfter?: number | undefined
  read?: number | undefined
}

/** An action can put the next conversation, or the next offer from the queue, in the place of the previous one. */
export type Advance = 'conversation' | 'queue'

const UNDO_MS = 6000
/** The usual double-click time of operating systems. */
const REPEAT_MS = 500

/** Lets other components control the composer of the open conversation. */
export interface ComposerHandle {
  focus(mode?: Mode): void
  /** Starts a reply to this message. With `dropsCc`, an email goes only to its author. */
  quote(item: MessageItem, dropsCc?: boolean): void
  /** Starts editing this message. */
  edit(item: MessageItem): void
  canAssist(task: AssistTask): boolean
  /** Runs the task on the field that is shown. */
  assist(task: AssistTask): void
  /** Returns whether files can be attached now, and shows the reason if not. */
  acceptFiles(): boolean
}

/** An action on the open conversation. `start` opens a conversation with a visitor who is offline. */
export type ConversationAction =
  | 'invite'
  | 'start'
  | 'write'
  | 'reply'
  | 'resolve'
  | 'snooze'
  | 'transfer'
  | 'note'
  | 'take'
  | 'reopen'
  | 'takeOver'
  | 'changeCustomer'
  | 'merge'

export class Screen extends Observable<ScreenState> {
  readonly desk: Desk
  readonly lists: Lists
  readonly selection: Selection
  readonly place: ListPlace = new ListPlace(this)
  /** Null until the code for bulk actions has loaded. See `runnerOf`. */
  bulk: BulkRunner | null = null
  composer: ComposerHandle | null = null
  /** The action that the `awaiting` dialog confirms, and the people whose wait it would end. */
  unconfirmed: { outcome: Undo['outcome']; addresses: readonly string[]; hasDraft: boolean; run(): void } | null = null
  /** The composer that is about to appear should take the focus. With `true`, only if the agent can reply. */
  wantsFocus: boolean | 'any_field' = false
  /** The side conversations that are resolved with the open ticket, and the last event of each that was on screen. */
  readonly shownSides = new Map<string, number>()
  #state: ScreenState = {
    activeSession: null,
    target: null,
    page: null,
    assigningSession: null,
    claimedSession: null,
    dialog: null,
    side: null,
    undo: null,
    overlay: null,
    showsVisitorPane: true,
    actionError: null,
  }
  #lastAction: Promise<void> | undefined
  /** The list before the last reply to a queued ticket, which takes that ticket out of the queue. */
  #beforeClaim: { session: string; list: ListState } | undefined
  #undoTimer: ReturnType<typeof setTimeout> | undefined
  #advancedAt: Record<Advance, number> = { conversation: -REPEAT_MS, queue: -REPEAT_MS }

  constructor(desk: Desk, lists: Lists) {
    super()
    this.desk = desk
    this.lists = lists
    this.selection = new Selection(desk, lists)
    // Viewers have no conversations of their own, so they start in "All open".
    const stop = desk.subscribe(({ me, isSeatLoaded }) => {
      if (!isSeatLoaded) return
      stop()
      if (me.role === 'viewer' && lists.state.view === 'mine') lists.selectView('all')
      // The URL opens its conversation before the drafts have loaded.
      this.writeSide(this.#state.side ?? this.#openForward(this.#state.activeSession))
    })
  }

  get state(): ScreenState {
    return this.#state
  }

  #set(part: Partial<ScreenState>) {
    this.#state = { ...this.#state, ...part }
    this.notify(() => this.#state)
  }

  // --- Navigation

  get route(): Route {
    const { page, activeSession, target } = this.#state
    if (page) return { destination: page.name, session: page.session, seq: null }
    return { destination: this.lists.state.view, session: activeSession, seq: target?.seq ?? null }
  }

  /** The key of the open conversation's row: the one that opens at the target, or else the session's newest. */
  get activeKey(): string | null {
    const { activeSession, target } = this.#state
    const { entries, resolved } = this.lists.state
    const own = [...entries, ...resolved].filter(({ session }) => session === activeSession)
    const entry =
      own.find(each => target && seqOf(each) === target.seq) ?? own.find(({ row }) => !row?.earlier) ?? own[0]
    return entry ? entryKey(entry) : activeSession
  }

  navigate({ destination, session, seq }: Route): void {
    if (isPage(destination)) this.openPage(destination, session)
    else {
      this.lists.selectView(destination)
      this.select(session, seq)
    }
  }

  openView(view: ViewId): void {
    this.lists.selectView(view)
    this.#set({ page: null, overlay: null, dialog: null })
  }

  openPage(name: Page, session: string | null = null): void {
    this.select(null)
    this.#set({ page: { name, session } })
  }

  /** Shows the conversations that match the filters. With `staysOpen`, the dialog is not closed. */
  applyFilters(filters: Filters, staysOpen = false): void {
    this.lists.selectView(Object.keys(filters).length > 0 ? filterView(filters) : 'all')
    this.#set({ page: null, ...(!staysOpen && { overlay: null, dialog: null }) })
  }

  async saveView(name: string, filters: Filters, mine: boolean): Promise<boolean> {
    // The name becomes a segment of a URL path.
    const safeName = name.trim().replaceAll('/', '-')
    const isDone = await this.lists.saveView(safeName, filters, mine)
    if (isDone) this.openView(`saved:${safeName}`)
    return isDone
  }

  /** Deletes a saved view. Its filters stay applied, so that the agent can save them again. */
  async removeView(view: SavedView): Promise<void> {
    if (await this.lists.removeView(view)) this.applyFilters(view.filters)
  }

  /** Opens a conversation, at the message `seq` if there is one. */
  select(session: string | null, seq?: number | null): void {
    const claimedSession = this.#state.claimedSession === session ? session : null
    const target = seq ? { seq } : null
    this.wantsFocus = false
    if (session !== this.#state.activeSession) {
      this.#advancedAt.conversation = -REPEAT_MS
      if (session) this.#request(session)
    }
    this.#set({
      activeSession: session,
      target,
      claimedSession,
      page: null,
      overlay: null,
      dialog: null,
      side: this.#openForward(session),
      actionError: null,
    })
  }

  /** Sends the conversation's request first, so that the pane renders while it is under way. */
  #request(session: string) {
    const conversation = this.desk.conversation(session)
    void conversation.pane.watchUntil(conversation.open(), this.desk.state.hasSla)
  }

  /** Shows the session in which the open chat continues. An open dialog stays, and acts on that session. */
  follow(activeSession: string): void {
    this.#set({ activeSession, target: null })
  }

  #openForward(session: string | null): SideEmail | null {
    return this.desk.drafts.get(`${session}/forward`).forward?.open ?? null
  }

  /** Opens a conversation and, if the agent can reply to it, focuses its composer. */
  selectAndFocus(session: string, seq?: number): void {
    const isOpen = this.#state.activeSession === session && this.composer !== null
    this.select(session, seq)
    if (!isOpen) this.wantsFocus = true
    else if (this.can('reply') || this.can('invite')) this.write()
  }

  /** Opens the next or previous conversation of the list, or the first if none is open. */
  moveSelection(by: 1 | -1, withFocus = false): void {
    if (this.place.isLoading) return
    const { activeKey } = this
    const { entries, resolved } = this.lists.state
    const rows = [...entries, ...resolved]
    if (by < 0) rows.reverse()
    const at = rows.findIndex(entry => entryKey(entry) === activeKey)
    // A conversation can have several rows among the mentions.
    const next = at < 0 ? (entries[0] ?? resolved[0]) : rows.slice(at).find(entry => entryKey(entry) !== activeKey)
    if (next && withFocus) this.selectAndFocus(next.session, seqOf(next))
    else if (next) this.select(next.session, seqOf(next))
  }

  open(dialog: Dialog | null): void {
    this.#set({ dialog, assigningSession: null })
  }

  /** Opens the transfer dialog for a conversation that is not open. */
  assign(session: string): void {
    this.#set({ dialog: 'transfer', assigningSession: session, actionError: null })
  }

  showOverlay(overlay: ScreenState['overlay']): void {
    this.#set({ overlay })
  }

  /** Shows or hides the visitor pane, which is an overlay in a narrow window. */
  toggleVisitor(): void {
    if (matchMedia('(max-width: 1180px)').matches)
      this.showOverlay(this.#state.overlay === 'visitor' ? null : 'visitor')
    else this.#set({ showsVisitorPane: !this.#state.showsVisitorPane })
  }

  stop(): void {
    clearTimeout(this.#undoTimer)
    this.lists.stop()
    this.desk.stop()
  }

  write(mode?: Mode): void {
    this.#set({ dialog: null, overlay: null })
    this.composer?.focus(mode)
  }

  writeSide(side: SideEmail | null): void {
    this.#set({ side })
  }

  // --- Checked conversations

  get hasSelection(): boolean {
    return this.selection.state.sessions.size > 0 && !this.#state.page
  }

  /** Moves to the next or previous conversation, and checks both. */
  extendSelection(by: 1 | -1): void {
    const start = this.activeKey
    this.moveSelection(by)
    const next = this.activeKey
    if (next && this.selection.isAvailable) this.selection.extendTo(next, start, this.lists.state.entries)
  }

  // --- The open conversation

  /** Whether the action is allowed, given the conversation's state and assignee and the agent's role. */
  can(action: ConversationAction): boolean {
    const { activeSession } = this.#state
    const view = activeSession ? this.desk.conversation(activeSession).state.view : null
    const { agent, role } = this.desk.state.me
    if (!view || role === 'viewer') return false
    const isMine = view.state === 'open' && view.agent === agent
    const ticket = this.desk.tickets.get(view.session)
    const owner = view.state === 'snoozed' ? view.last_agent : view.agent
    if (['reply', 'resolve', 'snooze', 'transfer'].includes(action) && isClaimable(this.desk.state.site, view))
      return true
    // Reopening a merged ticket would end its merge.
    if (['reply', 'reopen', 'start'].includes(action) && view.state === 'closed' && ticket?.merge_target) return false
    switch (action) {
      case 'write':
        return isMine
      case 'reply':
        if (view.state === 'snoozed') return isEmailTicket(view) && owner === agent
        return isMine || (isReopenedByReply(view) && !this.desk.conversation(view.session).isClosedByMerge)
      case 'snooze':
      case 'resolve':
      case 'transfer':
        return canChange(action, { state: view.state, agent: view.agent ?? view.last_agent }, { agent, role })
      case 'take':
        return view.state === 'waiting'
      case 'takeOver':
        if (hasOwnership(this.desk.state.site) && (isTicket(view) || ticket?.visitor_left) && owner && owner !== agent)
          return true
        if (view.state === 'open' && !isMine) return isSupervisor(role) || isAbsent(this.desk.state.site, owner)
        return view.state === 'bot'
      case 'reopen':
        return (
          view.last_agent !== null &&
          (view.state === 'closed' || (view.state === 'snoozed' && (view.last_agent === agent || isSupervisor(role))))
        )
      case 'invite':
        // The visitor must be online and have no open conversation.
        return (
          view.state === 'closed' &&
          this.lists.state.entries.some(each => each.session === activeSession && each.online)
        )
      case 'start':
        return view.state === 'closed' && !this.can('invite')
      case 'changeCustomer':
      case 'merge':
        if (!ticket || ticket.side || ticket.merge_target) return false
        if (owner !== null && owner !== agent && !isSupervisor(role)) return false
        return action === 'merge' ? !ticket.spam : view.channel === 'email' && Boolean(view.link)
      case 'note':
        return true
    }
  }

  /** While this is true, actions are ignored: a second click or key would hit something that the agent has not seen. */
  hasJustAdvanced(kind: Advance): boolean {
    return performance.now() - this.#advancedAt[kind] < REPEAT_MS
  }

  /** Returns false if the action only repeats the previous one. */
  #tryAdvance(kind: Advance): boolean {
    if (this.hasJustAdvanced(kind)) return false
    this.#advancedAt[kind] = performance.now()
    return true
  }

  /** A shortcut leaves the focus outside the next composer, so that another shortcut can follow. */
  resolve(withFocus = false): void {
    this.#actAndAdvance('resolve', 'resolved', session => this.desk.resolve(session), { withFocus })
  }

  /**
   * Resolves a conversation once its queued reply is stored. It stays open if the reply is rejected, or if a customer
   * wrote after `read`, the last event that was on screen at the click.
   */
  resolveAfterReply(session: string, email?: EmailEnvelope, read = this.desk.conversation(session).noticedHead): void {
    const conversation = this.desk.conversation(session)
    const emailAfter = conversation.state.view?.channel === 'email' ? (conversation.head ?? 0) : undefined
    const isAccepted = conversation.whenAccepted()
    const resolve = async () => {
      if (!(await isAccepted)) throw new Error('the reply was rejected')
      await this.desk.resolve(session, undefined, read)
    }
    // The agent can open another conversation while a queued ticket is being claimed.
    if (session === this.#state.activeSession)
      this.#actAndAdvance('resolve', 'resolved', resolve, { email, emailAfter, read, withFocus: true })
    else if (!this.#awaiting(session, email).length) resolve().catch(() => {})
  }

  snooze(until: number): void {
    this.#actAndAdvance('snooze', 'snoozed', (session, conversation) => this.desk.snooze(session, conversation, until))
  }

  waitForCustomer(): void {
    this.#actAndAdvance('snooze', 'waiting', session => this.desk.mark(session, { waiting: true }))
  }

  markAsSpam(): void {
    this.#actAndAdvance('resolve', 'spam', session => this.desk.mark(session, { spam: true }))
  }

  clearSpam(): void {
    const session = this.#state.activeSession
    if (!session) return
    this.select(session)
    this.desk.clearSpam(session).catch(() => this.#set({ actionError: 'failed' }))
  }

  /** A conversation that is marked as unread is also left, because showing it marks it as read. */
  mark(mark: SiteSchema<'MarkBody'>): void {
    const session = this.#state.activeSession
    if (!session) return
    this.select(mark.unread ? null : session)
    this.desk.mark(session, mark).catch(() => {
      this.select(session)
      this.#set({ actionError: 'failed' })
    })
  }

  /** Transfers to an agent or a team. With neither, the conversation returns to the queue. */
  transfer(to: Recipient): void {
    const { assigningSession } = this.#state
    if (assigningSession) this.desk.transfer(assigningSession, to).catch(() => this.#set({ actionError: 'failed' }))
    else this.#actAndAdvance('transfer', null, session => this.desk.transfer(session, to))
  }

  /** Those who wait for an answer, and do not get this email. Send and resolve always addresses the customer. */
  #awaiting(session: string, email: EmailEnvelope | undefined) {
    const others = this.desk.tickets.get(session)?.awaiting?.filter(address => !hasRecipient(email, address)) ?? []
    return email ? others : [...this.desk.conversation(session).leftOut, ...others]
  }

  /**
   * Starts the action, and opens the next conversation without waiting for the result. It asks first if the action ends
   * the wait of someone whom the reply does not address, or resolves over an unsent reply.
   */
  #actAndAdvance(
    kind: 'resolve' | 'snooze' | 'transfer',
    undo: Undo['outcome'] | null,
    action: (session: string, conversation: number) => Promise<void>,
    reply: AdvanceOptions = {},
  ) {
    const session = this.#state.activeSession
    const conversation = session && this.desk.conversation(session).state.view?.conversation
    if (!session || !conversation || !this.can(kind) || this.hasJustAdvanced('conversation')) return
    const addresses = this.#awaiting(session, reply.email)
    const hasDraft = undo === 'resolved' && hasContent(this.desk.drafts.get(session))
    if (!reply.isConfirmed && (addresses.length || hasDraft) && (undo === 'resolved' || undo === 'waiting')) {
      const run = () => this.#actAndAdvance(kind, undo, action, { ...reply, isConfirmed: true })
      this.unconfirmed = { outcome: undo, addresses, hasDraft, run }
      return this.open('awaiting')
    }
    const name = this.lists.row(session)?.name ?? null
    const { emailAfter, read = this.desk.conversation(session).noticedHead ?? 0 } = reply
    const sides = new Map(undo === 'resolved' ? this.shownSides : [])
    const resolveSides = () => {
      for (const [side, seen] of sides) this.desk.resolve(side, seen).catch(() => {})
    }
    const next = this.#nextAfter(session, sides)
    this.select(next)
    this.wantsFocus = Boolean(reply.withFocus && next && next !== session) && !isPhone()
    if (this.#state.activeSession) this.#advancedAt.conversation = performance.now()
    this.#offerUndo(undo && { session, conversation, outcome: undo, name, view: this.lists.state.view, emailAfter })
    this.#lastAction = action(session, conversation).then(resolveSides, error => {
      this.#offerUndo(null)
      this.select(session)
      const { items } = this.desk.conversation(session).state
      const hasNews = items.some(item => item.kind === 'message' && item.from === 'visitor' && (item.seq ?? 0) > read)
      const isConflict = kind !== 'transfer' && error instanceof ApiError && error.status === 409
      if (isConflict && hasNews) return this.#set({ actionError: 'new_message' })
      const refusal = hasOwnership(this.desk.state.site) ? 'unavailable' : 'at_capacity'
      this.#set({ actionError: kind === 'transfer' ? refusal : 'failed' })
    })
  }

  #nextAfter(session: string, skipped: ReadonlyMap<string, unknown>): string | null {
    if (this.place.isLoading) return session
    const { order, view } = this.lists.state
    const isIdleSide = ({ session, row }: ListEntry) => !row?.waitingSince && this.desk.tickets.get(session)?.side
    const isTeammates = ({ row }: ListEntry) =>
      (row?.state === 'open' || row?.state === 'snoozed') && row.agent !== this.desk.state.me.agent
    const candidates = this.#entriesAround(session).filter(
      entry => !entry.row?.earlier && (entry.session === session || !(skipped.has(entry.session) || isIdleSide(entry))),
    )
    // A teammate's conversation opens only if the list has no other.
    const preferred = candidates.filter(entry => entry.session === session || !isTeammates(entry))
    const entries = preferred.length > 1 ? preferred : candidates
    const at = entries.findIndex(entry => entry.session === session)
    if (at < 0) return (this.lists.mayFollow(session) && entries[0]?.session) || session
    // A reply moves a conversation to the end of the inbox, away from the visitors who are waiting.
    const own = entries[at]?.row
    const isAnswered = view === 'mine' && order === 'wait' && own?.waitingSince === null
    const others = isAnswered ? entries : [...entries.slice(at + 1), ...entries.slice(0, at)]
    const waiting = others.find(({ row }) => row?.waitingSince)
    if (waiting && (isAnswered || isTicket(own))) return waiting.session
    return (entries[at + 1] ?? entries[at - 1])?.session ?? null
  }

  /** The list's entries, with a claimed ticket in the place that it has left. */
  #entriesAround(session: string): readonly ListEntry[] {
    const { entries, view } = this.lists.state
    const before = this.#beforeClaim
    const listed = new Set(entries.map(entry => entry.session))
    if (listed.has(session) || before?.session !== session || before.list.view !== view) return entries
    return before.list.entries.filter(entry => entry.session === session || listed.has(entry.session))
  }

  #offerUndo(undo: Undo | null) {
    clearTimeout(this.#undoTimer)
    this.#set({ undo })
    if (undo) this.#undoTimer = setTimeout(() => this.#set({ undo: null }), UNDO_MS)
  }

  undo(): void {
    const { undo } = this.#state
    if (!undo) return
    this.#offerUndo(null)
    this.#advancedAt.conversation = -REPEAT_MS
    if (undo.emailAfter === undefined) void this.reopen(undo.session, undo.conversation)
    else void this.#undoReply(undo, undo.emailAfter)
  }

  /** Takes back the email of Send and resolve, and then reopens its ticket. */
  async #undoReply({ session, conversation }: Undo, after: number): Promise<void> {
    this.#set({ claimedSession: session })
    this.select(session)
    await this.#lastAction
    const actionError = await import('./channel/parts.ts')
      .then(parts => parts.undoReply(this.desk, session, after))
      .catch(() => 'not_stopped' as const)
    void this.desk.reopen(session, conversation)
    this.lists.markReopened(session)
    if (!actionError) return
    this.select(session)
    this.#set({ actionError })
  }

  /** Reopens the session's last conversation, whether it was resolved or snoozed. */
  async reopen(session = this.#state.activeSession, conversation?: number): Promise<void> {
    if (!session || this.hasJustAdvanced('conversation')) return
    const last = conversation ?? (await this.desk.conversation(session).lastConversation())
    if (!last) return this.#set({ actionError: 'failed' })
    void this.desk.reopen(session, last)
    this.lists.markReopened(session)
    this.#set({ claimedSession: session })
    this.select(session)
  }

  /** Starts a conversation with an offline visitor, who reads it when they return, and focuses the composer. */
  async startConversation(): Promise<void> {
    const { activeSession } = this.#state
    if (!activeSession || !this.can('start') || this.hasJustAdvanced('conversation')) return
    // The mode is left unchanged, because the agent may have started a note meanwhile.
    if ((await this.reclaim(activeSession)) && this.#state.activeSession === activeSession) this.write()
  }

  /** Reopens a resolved or snoozed conversation. Returns whether this agent got it, and shows the reason if not. */
  async reclaim(session: string): Promise<boolean> {
    const conversation = this.desk.conversation(session)
    this.#set({ actionError: null, claimedSession: session })
    await this.desk.reopen(session, (await conversation.lastConversation()) ?? 0)
    const isMine = conversation.state.view?.state !== 'closed' && (await conversation.whenMine())
    if (!isMine && this.#state.activeSession === session) {
      const state = conversation.state.view?.state
      this.#set({ actionError: state === 'closed' ? 'failed' : state === 'open' ? 'reassigned' : 'at_capacity' })
    }
    return isMine
  }

  // --- Accepting and taking conversations

  async accept(): Promise<void> {
    const [offer] = this.desk.state.offers
    if (offer && this.#tryAdvance('queue')) await this.#accept(offer)
  }

  async #accept(offer: Offer): Promise<void> {
    const { activeSession } = this.#state
    this.#set({ claimedSession: offer.session })
    const isTaken = await this.desk.accept(offer)
    if (isTaken) return this.#openTaken(offer.session, activeSession)
    this.select(offer.session)
    this.#set({ actionError: 'reassigned' })
  }

  /** Opens the conversation. Focuses its composer unless the agent has since opened another one and may be typing. */
  #openTaken(session: string, before: string | null): void {
    const { activeSession } = this.#state
    if ((activeSession === before || activeSession === session) && !isPhone()) this.selectAndFocus(session)
    else this.select(session)
  }

  decline(): void {
    const [offer] = this.desk.state.offers
    if (offer && this.#tryAdvance('queue')) void this.desk.decline(offer)
  }

  /** Takes the open conversation out of the queue. */
  async take(session = this.#state.activeSession): Promise<void> {
    if (session === this.#state.activeSession && this.hasJustAdvanced('conversation')) return
    const offer = this.desk.state.offers.find(each => each.session === session)
    if (offer) return this.#accept(offer)
    const { activeSession } = this.#state
    this.#set({ claimedSession: session })
    const conversation = session && (await this.desk.conversation(session).lastConversation())
    if (!session || !conversation) return
    const isTaken = await this.desk.take(session, conversation)
    if (isTaken) return this.#openTaken(session, activeSession)
    const { site, me } = this.desk.state
    const seat = site?.seats.find(({ agent }) => agent === me.agent)
    const isFull = !hasOwnership(site) && seat && seat.open >= seat.capacity
    this.#set({ actionError: isFull ? 'at_capacity' : 'reassigned' })
  }

  /** Takes a queued, snoozed or resolved ticket. Returns whether this agent got it, and shows the reason if not. */
  async claim(session: string): Promise<boolean> {
    const conversation = this.desk.conversation(session)
    if (needsReopening(conversation.state.view)) {
      const isReopened = await this.reclaim(session)
      // Send and resolve needs the conversation's number, which a closed view lacks.
      await conversation.refresh()
      return isReopened
    }
    this.#beforeClaim = { session, list: this.lists.state }
    this.#set({ actionError: null })
    const isTaken = await this.desk.take(session, (await conversation.lastConversation()) ?? 0)
    const isMine = isTaken ? await conversation.whenMine() : conversation.isMine
    if (!isMine && this.#state.activeSession === session)
      this.#set({ actionError: conversation.state.view?.state === 'open' ? 'reassigned' : 'failed' })
    return isMine
  }

  /** Takes the conversation that has waited longest. */
  async takeNext(): Promise<void> {
    if (!this.#tryAdvance('queue')) return
    const { waiting } = await this.desk.api.get<SiteResponse<'QueueView'>>('queue?limit=1')
    if (waiting[0]) await this.take(waiting[0].session)
  }

  takeOver(): void {
    const { activeSession } = this.#state
    if (!activeSession || !this.can('takeOver') || this.hasJustAdvanced('conversation')) return
    this.#set({ claimedSession: activeSession })
    if (this.desk.conversation(activeSession).state.view?.state === 'bot') void this.#takeFromBot(activeSession)
    else
      this.desk
        .transfer(activeSession, { agent: this.desk.state.me.agent })
        .catch(() => this.#set({ actionError: 'failed' }))
  }

  async #takeFromBot(session: string): Promise<void> {
    const isTaken = await this.desk.takeFromBot(session)
    if (this.#state.activeSession !== session) return
    if (isTaken) return this.#openTaken(session, session)
    const hasBot = this.desk.conversation(session).state.view?.state === 'bot'
    this.#set({ actionError: hasBot ? 'failed' : 'no_bot' })
  }
}
