// The console's UI state and the agent's actions, including the choice of which conversation opens next.

import type { SiteResponse } from '../api/schemas.ts'
import { Observable } from '../protocol/observable.ts'
import { type BulkAction, BulkRunner } from './bulk/runner.ts'
import { Selection } from './bulk/selection.ts'
import type { AssistTask } from './conversation/assist-tasks.ts'
import type { Desk, Recipient } from './desk/desk.ts'
import type { Mode } from './desk/drafts.ts'
import { type Lists, seqOf } from './desk/lists.ts'
import type { MessageItem } from './desk/timeline.ts'
import { type Filters, filterView, type SavedView, type ViewId } from './desk/views.ts'
import { canChange, isSupervisor } from './permissions.ts'
import { isPage, type Page, type Route } from './route.ts'
import { isPhone } from './use-screen.ts'

export type Dialog = 'palette' | 'keys' | 'transfer' | 'snooze' | 'labels' | 'filter' | 'view' | 'you' | BulkDialog
export type BulkDialog = 'bulkResolve' | 'bulkAssign' | 'bulkLabel' | 'bulkSnooze'

export interface ScreenState {
  /** The session that is open. */
  chosen: string | null
  /** The message to scroll to. Each request is a new object, so that the same message can be requested again. */
  target: { seq: number } | null
  /** While a page is shown, no conversation is open. */
  page: { name: Page; session: string | null } | null
  /** The session that the transfer dialog assigns, if it was opened from a page. */
  assigning: string | null
  /** The session that the agent is claiming. Its composer shows the reply field before the assignment completes. */
  claimed: string | null
  dialog: Dialog | null
  /** The action that can currently be undone. */
  undo: Undo | null
  /** The pane that is shown as an overlay in a narrow window. */
  cover: 'side' | 'visitor' | null
  /** Whether the visitor pane is shown in a window that is wide enough for it. */
  hasVisitor: boolean
  /** Why the last action failed. It is shown until the next action. */
  refused: 'gone' | 'full' | 'failed' | 'no_bot' | null
}

export interface Undo {
  session: string
  conversation: number
  what: 'resolved' | 'snoozed'
  name: string | null
  /** The view that listed the conversation. */
  view: ViewId
}

const UNDO_MS = 6000

/** Lets other components control the composer of the open conversation. */
export interface ComposerHandle {
  focus(mode?: Mode): void
  /** Starts a reply to this message. */
  answer(item: MessageItem): void
  /** Starts editing this message. */
  edit(item: MessageItem): void
  canAssist(task: AssistTask): boolean
  /** Runs the task on the field that is shown. */
  assist(task: AssistTask): void
  /** Returns whether files can be attached now, and shows the reason if not. */
  acceptFiles(): boolean
}

/** An action on the open conversation. `begin` starts a conversation with a visitor who is offline. */
export type ConversationAction =
  'invite' | 'begin' | 'write' | 'resolve' | 'snooze' | 'transfer' | 'note' | 'take' | 'reopen' | 'takeOver'

export class Screen extends Observable<ScreenState> {
  readonly desk: Desk
  readonly lists: Lists
  readonly selection: Selection
  readonly bulk: BulkRunner
  composer: ComposerHandle | null = null
  /** The composer that is about to appear should take the focus. */
  wantsFocus = false
  #state: ScreenState = {
    chosen: null,
    target: null,
    page: null,
    assigning: null,
    claimed: null,
    dialog: null,
    undo: null,
    cover: null,
    hasVisitor: true,
    refused: null,
  }
  #undoTimer: ReturnType<typeof setTimeout> | undefined

  constructor(desk: Desk, lists: Lists) {
    super()
    this.desk = desk
    this.lists = lists
    this.selection = new Selection(desk, lists)
    this.bulk = new BulkRunner(desk)
    // Viewers have no conversations of their own, so they start in "All open".
    const stop = desk.subscribe(({ me, isSeated }) => {
      if (!isSeated) return
      stop()
      if (me.role === 'viewer' && lists.state.view === 'mine') lists.selectView('all')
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
    const { page, chosen, target } = this.#state
    if (page) return { place: page.name, session: page.session, seq: null }
    return { place: this.lists.state.view, session: chosen, seq: target?.seq ?? null }
  }

  navigate({ place, session, seq }: Route): void {
    if (isPage(place)) this.openPage(place, session)
    else {
      this.lists.selectView(place)
      this.select(session, seq)
    }
  }

  openView(view: ViewId): void {
    this.lists.selectView(view)
    this.#set({ page: null, cover: null, dialog: null })
  }

  openPage(name: Page, session: string | null = null): void {
    this.select(null)
    this.#set({ page: { name, session } })
  }

  /** Shows the conversations that match the filters. With `staysOpen`, the dialog is not closed. */
  applyFilters(filters: Filters, staysOpen = false): void {
    this.lists.selectView(Object.keys(filters).length > 0 ? filterView(filters) : 'all')
    this.#set({ page: null, ...(!staysOpen && { cover: null, dialog: null }) })
  }

  async saveView(name: string, filters: Filters, mine: boolean): Promise<boolean> {
    // The name becomes a segment of a URL path.
    const kept = name.trim().replaceAll('/', '-')
    const isDone = await this.lists.saveView(kept, filters, mine)
    if (isDone) this.openView(`saved:${kept}`)
    return isDone
  }

  /** Deletes a saved view. Its filters stay applied, so that the agent can save them again. */
  async removeView(view: SavedView): Promise<void> {
    if (await this.lists.removeView(view)) this.applyFilters(view.filters)
  }

  /** Opens a conversation, at the message `seq` if there is one. */
  select(session: string | null, seq?: number | null): void {
    const claimed = this.#state.claimed === session ? session : null
    const target = seq ? { seq } : null
    this.wantsFocus = false
    this.#set({ chosen: session, target, claimed, page: null, cover: null, dialog: null, refused: null })
  }

  /** Opens a conversation and, if the agent can reply to it, focuses its composer. */
  selectAndFocus(session: string, seq?: number): void {
    const isOpen = this.#state.chosen === session && this.composer !== null
    this.select(session, seq)
    if (!isOpen) this.wantsFocus = true
    else if (this.can('write') || this.can('invite')) this.write()
  }

  /** Opens the next or previous conversation of the list, or the first if none is open. */
  moveSelection(by: 1 | -1, withFocus = false): void {
    const { chosen } = this.#state
    const { entries, done } = this.lists.state
    const rows = [...entries, ...done]
    if (by < 0) rows.reverse()
    const at = rows.findIndex(({ session }) => session === chosen)
    // A conversation can have several rows among the mentions.
    const next = at < 0 ? (entries[0] ?? done[0]) : rows.slice(at).find(({ session }) => session !== chosen)
    if (next && withFocus) this.selectAndFocus(next.session, seqOf(next))
    else if (next) this.select(next.session, seqOf(next))
  }

  open(dialog: Dialog | null): void {
    this.#set({ dialog, assigning: null })
  }

  /** Opens the transfer dialog for a conversation that is not open. */
  assign(session: string): void {
    this.#set({ dialog: 'transfer', assigning: session, refused: null })
  }

  showCover(cover: ScreenState['cover']): void {
    this.#set({ cover })
  }

  /** Shows or hides the visitor pane, which is an overlay in a narrow window. */
  toggleVisitor(): void {
    if (matchMedia('(max-width: 1180px)').matches) this.showCover(this.#state.cover === 'visitor' ? null : 'visitor')
    else this.#set({ hasVisitor: !this.#state.hasVisitor })
  }

  stop(): void {
    clearTimeout(this.#undoTimer)
    this.lists.stop()
    this.desk.stop()
  }

  write(mode?: Mode): void {
    this.#set({ dialog: null, cover: null })
    this.composer?.focus(mode)
  }

  // --- Checked conversations

  get hasSelection(): boolean {
    return this.selection.state.sessions.size > 0 && !this.#state.page
  }

  /** Moves to the next or previous conversation, and checks both. */
  extendSelection(by: 1 | -1): void {
    const { chosen } = this.#state
    this.moveSelection(by)
    const next = this.#state.chosen
    if (next && this.selection.isAvailable) this.selection.extendTo(next, chosen, this.lists.state.entries)
  }

  runBulk(action: BulkAction): void {
    const { state, filters } = this.selection
    this.open(null)
    void this.bulk.run(action, [...state.sessions], filters)
    // Labeling leaves the conversations in the list, and is often followed by another action.
    if (action.kind !== 'label') this.selection.clear()
  }

  // --- The open conversation

  /** Whether the action is allowed, given the conversation's state and assignee and the agent's role. */
  can(what: ConversationAction): boolean {
    const { chosen } = this.#state
    const view = chosen ? this.desk.conversation(chosen).state.view : null
    const { agent, role } = this.desk.state.me
    if (!view || role === 'viewer') return false
    const isMine = view.state === 'open' && view.agent === agent
    switch (what) {
      case 'write':
        return isMine
      case 'snooze':
      case 'resolve':
      case 'transfer':
        return canChange(what, { state: view.state, agent: view.agent ?? view.last_agent }, { agent, role })
      case 'take':
        return view.state === 'waiting'
      case 'takeOver':
        return view.state === 'bot' || (isSupervisor(role) && view.state === 'open' && !isMine)
      case 'reopen':
        return (
          view.last_agent !== null &&
          (view.state === 'closed' || (view.state === 'snoozed' && (view.last_agent === agent || isSupervisor(role))))
        )
      case 'invite':
        // The visitor must be online and have no open conversation.
        return view.state === 'closed' && this.lists.state.entries.some(each => each.session === chosen && each.online)
      case 'begin':
        return view.state === 'closed' && !this.can('invite')
      case 'note':
        return true
    }
  }

  resolve(): void {
    this.#actAndAdvance('resolve', 'resolved', session => this.desk.resolve(session))
  }

  snooze(until: number): void {
    this.#actAndAdvance('snooze', 'snoozed', async (session, conversation) => {
      this.desk.conversation(session).sendAction({ snooze: { conversation, until } })
    })
  }

  /** Transfers to an agent or a team. With neither, the conversation returns to the queue. */
  transfer(to: Recipient): void {
    const { assigning } = this.#state
    if (assigning) this.desk.transfer(assigning, to).catch(() => this.#set({ refused: 'failed' }))
    else this.#actAndAdvance('transfer', null, session => this.desk.transfer(session, to))
  }

  /** Starts the action, and opens the next conversation without waiting for the result. */
  #actAndAdvance(
    what: 'resolve' | 'snooze' | 'transfer',
    undo: Undo['what'] | null,
    action: (session: string, conversation: number) => Promise<void>,
  ) {
    const session = this.#state.chosen
    const conversation = session && this.desk.conversation(session).state.view?.conversation
    if (!session || !conversation || !this.can(what)) return
    const name = this.lists.row(session)?.name ?? null
    this.select(this.#nextAfter(session))
    this.#offerUndo(undo && { session, conversation, what: undo, name, view: this.lists.state.view })
    action(session, conversation).catch(() => {
      this.#offerUndo(null)
      this.select(session)
      this.#set({ refused: what === 'transfer' ? 'full' : 'failed' })
    })
  }

  #nextAfter(session: string): string | null {
    const { entries, order, view } = this.lists.state
    const at = entries.findIndex(entry => entry.session === session)
    if (at < 0) return session
    // A reply moves a conversation to the end of the inbox, away from the visitors who are waiting.
    const [first] = entries
    const isAnswered = view === 'mine' && order === 'wait' && entries[at]?.line?.waitsSince === null
    if (isAnswered && first?.line?.waitsSince) return first.session
    return (entries[at + 1] ?? entries[at - 1])?.session ?? null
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
    void this.reopen(undo.session, undo.conversation)
  }

  /** Reopens the session's last conversation, whether it was resolved or snoozed. */
  async reopen(session = this.#state.chosen, conversation?: number): Promise<void> {
    if (!session) return
    const last = conversation ?? (await this.desk.conversation(session).lastConversation())
    if (!last) return this.#set({ refused: 'failed' })
    void this.desk.reopen(session, last)
    this.lists.markReopened(session)
    this.#set({ claimed: session })
    this.select(session)
  }

  /** Starts a conversation with an offline visitor, who reads it when they return, and focuses the composer. */
  async startConversation(): Promise<void> {
    const { chosen } = this.#state
    if (!chosen || !this.can('begin')) return
    // The mode is left unchanged, because the agent may have started a note meanwhile.
    if ((await this.reclaim(chosen)) && this.#state.chosen === chosen) this.write()
  }

  /** Reopens a resolved or snoozed conversation. Returns whether this agent got it, and shows the reason if not. */
  async reclaim(session: string): Promise<boolean> {
    const conversation = this.desk.conversation(session)
    this.#set({ refused: null, claimed: session })
    await this.desk.reopen(session, (await conversation.lastConversation()) ?? 0)
    const isMine = conversation.state.view?.state !== 'closed' && (await conversation.whenMine())
    if (!isMine && this.#state.chosen === session) {
      this.#set({ refused: conversation.state.view?.state === 'closed' ? 'failed' : 'full' })
    }
    return isMine
  }

  // --- Accepting and taking conversations

  async accept(offer = this.desk.state.offers[0]): Promise<void> {
    if (!offer) return
    const { chosen } = this.#state
    this.#set({ claimed: offer.session })
    const isTaken = await this.desk.accept(offer)
    if (isTaken) return this.#openTaken(offer.session, chosen)
    this.select(offer.session)
    this.#set({ refused: 'gone' })
  }

  /** Focuses the composer unless the agent has left `before` for another conversation and may be typing there. */
  #openTaken(session: string, before: string | null): void {
    const { chosen } = this.#state
    if ((chosen === before || chosen === session) && !isPhone()) this.selectAndFocus(session)
    else this.select(session)
  }

  decline(): void {
    const [offer] = this.desk.state.offers
    if (offer) void this.desk.decline(offer)
  }

  /** Takes the open conversation out of the queue. */
  async take(session = this.#state.chosen): Promise<void> {
    const offer = this.desk.state.offers.find(each => each.session === session)
    if (offer) return this.accept(offer)
    const { chosen } = this.#state
    this.#set({ claimed: session })
    const conversation = session && (await this.desk.conversation(session).lastConversation())
    if (!session || !conversation) return
    const isTaken = await this.desk.take(session, conversation)
    if (isTaken) return this.#openTaken(session, chosen)
    const { site, me } = this.desk.state
    const seat = site?.seats.find(({ agent }) => agent === me.agent)
    this.#set({ refused: seat && seat.open >= seat.capacity ? 'full' : 'gone' })
  }

  /** Takes the conversation that has waited longest. */
  async takeNext(): Promise<void> {
    const { waiting } = await this.desk.api.get<SiteResponse<'QueueView'>>('queue?limit=1')
    if (waiting[0]) await this.take(waiting[0].session)
  }

  takeOver(): void {
    const { chosen } = this.#state
    if (!chosen || !this.can('takeOver')) return
    this.#set({ claimed: chosen })
    if (this.desk.conversation(chosen).state.view?.state === 'bot') void this.#takeFromBot(chosen)
    else this.desk.transfer(chosen, { agent: this.desk.state.me.agent }).catch(() => this.#set({ refused: 'failed' }))
  }

  async #takeFromBot(session: string): Promise<void> {
    const isTaken = await this.desk.takeFromBot(session)
    if (this.#state.chosen !== session) return
    if (isTaken) return this.#openTaken(session, session)
    const hasBot = this.desk.conversation(session).state.view?.state === 'bot'
    this.#set({ refused: hasBot ? 'failed' : 'no_bot' })
  }
}
