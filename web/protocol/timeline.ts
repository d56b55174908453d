// Builds the timeline that views render from a session's events and the unsent entries. It is pure: the same events
// produce the same timeline, regardless of the order in which they arrived.
import { findLast } from '../ui/list.ts'
import { plainTextOf } from '../ui/markdown-parser.ts'
import { encryptionOf } from './end-to-end/events.ts'
import type { Bot, Party, SendBody, SessionEvent, WireFile } from './frames.ts'
import { type MergedHistory, type PlacedHistory, placeHistories } from './merged-history.ts'
import type { OutboxEntry } from './outbox.ts'
import type { Agent, Card, Conversation, FileInfo, MessageItem, TimelineItem } from './state.ts'

export interface TimelineInput {
  /** The chats from before the visitor's sign-ins, oldest sign-in first. */
  earlier?: readonly MergedHistory[]
  /** Ordered by seq. */
  events: readonly SessionEvent[]
  /** The bot that was seen typing in the open conversation. */
  typingBot?: Bot | undefined
  unsent: readonly OutboxEntry[]
  failed: readonly OutboxEntry[]
  agentOf(id: string): Agent
  /** The team that the visitor chose for the conversation that begins with this item. */
  teamOf(key: string): string | null
  /** The node's base URL, for resolving file URLs. */
  base: string
  /** The read cursors of the agent and the visitor. `myRead` is null until it is known. */
  theirRead: number
  myRead: number | null
  now: number
}

export interface Timeline {
  items: TimelineItem[]
  conversations: Conversation[]
  card: Card | null
  unread: number
  firstUnread: number | null
  canRate: boolean
  /** The number of conversations in this session. Nodes number conversations by this count. */
  count: number
}

/** How much of a message is converted to plain text for lists. */
const PREVIEW_CHARS_MAX = 600

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

export function fileInfo(base: string, file: WireFile): FileInfo {
  const { id, name, type, bytes, width, height, thumbnail } = file
  // Paths are relative to the node's root, which a proxy may serve under a subpath.
  const toAbsolute = (path: string) => new URL(path.replace(/^\//, ''), base).href
  const url = toAbsolute(file.url)
  const image = width && height ? { width, height, thumbnail: thumbnail ? toAbsolute(thumbnail) : url } : null
  return { id, name, type, bytes, url, image, ...(file.key && { secret: file.key }) }
}

export function buildTimeline(input: TimelineInput): Timeline {
  return new TimelineBuilder(input).build()
}

/** Processes the events in order, in a single pass. */
class TimelineBuilder {
  #input: TimelineInput
  #items: TimelineItem[] = []
  #messages = new Map<number, Mutable<MessageItem>>()
  #conversations: Mutable<Conversation>[] = []
  #card: Card | null = null
  #count = 0
  /** The newest conversation has been queued or assigned, so no bot can have it again. */
  #isWithAgents = false
  /** The newest conversation that has ended in this session. One that ended before a sign-in cannot be rated. */
  #ended: Conversation | undefined
  #unread = 0
  #hasUnreadReply = false
  #firstUnread: number | null = null

  constructor(input: TimelineInput) {
    this.#input = input
  }

  build(): Timeline {
    const { earlier = [], events, unsent, failed } = this.#input
    let next = 0
    for (const placed of placeHistories(events, earlier)) {
      for (const event of events.slice(next, placed.at)) this.#add(event)
      this.#addEarlier(placed)
      next = placed.at
    }
    for (const event of events.slice(next)) this.#add(event)
    for (const entry of [...failed, ...unsent].sort((a, b) => a.at - b.at)) this.#addUnsent(entry)
    this.#assignToBot(this.#input.typingBot)
    return {
      items: this.#items,
      conversations: this.#conversations,
      // An unread reply takes precedence over the card.
      card: this.#hasUnreadReply ? null : this.#card,
      unread: this.#unread,
      firstUnread: this.#firstUnread,
      canRate: this.#ended === this.#last && this.#last?.state === 'ended' && this.#last.agent !== null,
      count: this.#count,
    }
  }

  /** A merge closes the conversation in the old session and continues it in this one. Both parts are shown as one. */
  #addEarlier({ history, shown: events, merge }: PlacedHistory) {
    const { theirRead, myRead = null } = history
    // The earlier replies stay unread until the visitor has read this session up to the merge.
    const isUnread = merge && merge.seq > (this.#input.myRead ?? merge.seq)
    const earlier = new TimelineBuilder({ ...this.#input, theirRead, myRead: isUnread ? myRead : null })
    for (const event of events) earlier.#add(event)
    // Items from the old session are read-only.
    const earlierKey = ({ key }: { key: string }) => `earlier ${events[0]?.session} ${key}`
    for (const item of earlier.#items) {
      // A seq of the old session would refer to a different message in this one.
      this.#items.push({ ...item, key: earlierKey(item), seq: null, ...(item.kind === 'message' && { replyTo: null }) })
    }
    const newest = earlier.#last
    if (newest && this.#last && this.#last.state !== 'ended') {
      Object.assign(this.#last, { lastAt: newest.lastAt, lastText: newest.lastText })
    } else if (newest) {
      for (const each of earlier.#conversations) this.#conversations.push({ ...each, key: earlierKey(each) })
      if (newest.state !== 'ended') this.#count++
      this.#isWithAgents = earlier.#isWithAgents
    }
    this.#unread += earlier.#unread
    this.#hasUnreadReply ||= earlier.#hasUnreadReply
  }

  get #last(): Mutable<Conversation> | undefined {
    return this.#conversations.at(-1)
  }

  #agent(party: Party | undefined): Agent | null {
    return party?.kind === 'agent' ? this.#input.agentOf(party.id) : null
  }

  #add(event: SessionEvent) {
    const { seq, ts: at } = event
    const head = { key: `s${seq}`, seq, at }
    const target = this.#messages.get(event.of ?? -1)
    switch (event.kind) {
      case 'message':
        return this.#addMessage(event)
      case 'edited':
        if (target) Object.assign(target, { text: event.text ?? '', isEdited: true })
        return
      case 'recalled':
        if (target) Object.assign(target, { text: '', files: [], isRecalled: true })
        return
      case 'reaction':
        if (target) react(target, event.emoji ?? '', event.from?.kind === 'visitor', event.on !== false)
        return
      case 'assigned':
        return this.#join(this.#input.agentOf(event.agent ?? ''), head)
      case 'queued':
      case 'reopened':
        this.#items.push({ ...head, kind: 'waiting' })
        // The conversation may have been requeued to another team.
        if (this.#last) Object.assign(this.#last, { state: 'waiting', team: null, bot: undefined })
        this.#isWithAgents = true
        return
      case 'closed':
        this.#items.push({ ...head, kind: 'ended', by: event.by?.kind ?? 'system', agent: this.#agent(event.by) })
        if (this.#last) this.#last.state = 'ended'
        this.#ended = this.#last
        return
      case 'rated':
        if (this.#last) this.#last.rating = { score: event.score ?? 0, comment: event.comment ?? '' }
        return
      case 'prompt':
      case 'invited':
        return this.#addPrompt(event)
      case 'declined':
        this.#card = null
        return
    }
  }

  #addMessage(event: SessionEvent) {
    const { seq, ts, text = '', attachments = [], cid } = event
    const from = event.from?.kind ?? 'system'
    const isMine = from === 'visitor'
    const item: Mutable<MessageItem> = {
      kind: 'message',
      key: (isMine && cid) || `s${seq}`,
      seq,
      at: ts,
      from,
      agent: this.#agent(event.from),
      ...(event.bot && { bot: event.bot }),
      ...encryptionOf(event),
      text,
      files: attachments.map(file => fileInfo(this.#input.base, file)),
      replyTo: event.reply_to ?? null,
      isEdited: false,
      isRecalled: text === '' && attachments.length === 0,
      reactions: [],
      choices: event.choices ?? [],
      delivery: !isMine ? null : seq <= this.#input.theirRead ? 'read' : 'delivered',
      failure: null,
    }
    this.#messages.set(seq, item)
    this.#items.push(item)
    this.#recordMessage(item)
    this.#assignToBot(event.bot)
    if (isMine) this.#card = null
    else if (this.#countUnread(seq)) this.#hasUnreadReply = true
  }

  #assignToBot(bot: Bot | undefined) {
    const last = this.#last
    if (bot && last && last.state !== 'ended' && !this.#isWithAgents) Object.assign(last, { state: 'bot', bot })
  }

  /** Updates the conversation's preview. A visitor's message opens a conversation if none is open. */
  #recordMessage(item: MessageItem) {
    const { key, from, at, text, files } = item
    if (from === 'visitor') this.#ensureOpen(key, at)
    const last = this.#last
    const preview = plainTextOf({ ...item, text: text.slice(0, PREVIEW_CHARS_MAX) })
    if (last) Object.assign(last, { lastAt: at, lastText: preview || (files[0]?.name ?? '') })
  }

  /** Returns the open conversation, creating one if necessary. Both a message and a merge can open one. */
  #ensureOpen(key: string, at: number): Mutable<Conversation> {
    let last = this.#last
    if (!last || last.state === 'ended') {
      const team = this.#input.teamOf(key)
      last = { key, state: 'waiting', startedAt: at, lastAt: at, lastText: '', agent: null, team, rating: null }
      this.#conversations.push(last)
      this.#count++
      this.#isWithAgents = false
    }
    return last
  }

  /** Returns whether the item is unread. */
  #countUnread(seq: number): boolean {
    const { myRead } = this.#input
    if (myRead === null || seq <= myRead) return false
    this.#unread++
    this.#firstUnread ??= seq
    return true
  }

  #join(agent: Agent, head: { key: string; seq: number; at: number }) {
    const last = this.#ensureOpen(head.key, head.at)
    const notice = findLast(this.#items, ({ kind }) => kind === 'joined' || kind === 'ended')
    // Agents without a name all appear as the team.
    const isNew =
      notice?.kind !== 'joined' || (notice.agent.agent !== agent.agent && Boolean(notice.agent.name || agent.name))
    // An ended conversation can return to agents for a reason that the visitor cannot see, such as a bounce.
    const isSilent = findLast(this.#items, ({ kind }) => kind !== 'waiting')?.kind === 'ended'
    if (isNew && !isSilent) this.#items.push({ ...head, kind: 'joined', agent })
    Object.assign(last, { agent, state: 'open', bot: undefined })
    this.#isWithAgents = true
  }

  #addPrompt(event: SessionEvent) {
    const { seq, ts: at, text = '', name = null } = event
    const agent = this.#agent(event.from)
    const key = `s${seq}`
    this.#items.push({ kind: 'prompt', key, seq, at, from: agent ? 'agent' : 'system', agent, name, text })
    this.#countUnread(seq)
    const { now, myRead } = this.#input
    const isExpired = event.until !== undefined && event.until <= now
    if (isExpired || myRead === null || seq <= myRead) return
    this.#card = { key, kind: agent ? 'invitation' : 'prompt', text, name: agent?.name ?? name, agent }
  }

  #addUnsent({ cid, at, body, files = [], failure }: OutboxEntry) {
    if (body.edit || body.recall || body.react || body.rate || body.decline) {
      // Acts other than messages are applied optimistically.
      if (!failure) this.#add(eventOf(body, { session: '', seq: 0, ts: at }))
      return
    }
    const item: MessageItem = {
      kind: 'message',
      key: cid,
      seq: null,
      at,
      from: 'visitor',
      agent: null,
      text: body.text ?? '',
      files: files.map(file => fileInfo(this.#input.base, file)),
      replyTo: body.reply_to ?? null,
      isEdited: false,
      isRecalled: false,
      reactions: [],
      choices: [],
      delivery: failure ? 'failed' : 'sending',
      failure: failure ?? null,
    }
    this.#items.push(item)
    this.#recordMessage(item)
    this.#card = null
  }
}

/** Returns the event that a visitor's send produces. */
export function eventOf(
  { text, reply_to, edit, recall, react, rate, decline }: SendBody,
  position: { session: string; seq: number; ts: number; cid?: string },
  attachments?: readonly WireFile[],
): SessionEvent {
  const from = { kind: 'visitor', id: '' } as const
  const { session, seq, ts, cid } = position
  const head = { session, seq, ts, cid, from }
  if (edit) return { ...head, kind: 'edited', ...edit }
  if (recall) return { ...head, kind: 'recalled', ...recall }
  if (react) return { ...head, kind: 'reaction', ...react }
  if (rate) return { ...head, kind: 'rated', ...rate }
  if (decline) return { ...head, kind: 'declined', ...decline }
  return { ...head, kind: 'message', text, attachments, reply_to }
}

function react(item: Mutable<MessageItem>, emoji: string, isMine: boolean, on: boolean) {
  const flag = isMine ? 'isMine' : 'isTheirs'
  const existing = item.reactions.find(reaction => reaction.emoji === emoji) ?? {
    emoji,
    isMine: false,
    isTheirs: false,
  }
  const changed = { ...existing, [flag]: on }
  const others = item.reactions.filter(reaction => reaction !== existing)
  item.reactions = changed.isMine || changed.isTheirs ? [...others, changed] : others
}
