// Turns the events of a session, and what is not sent yet, into what a screen shows. Pure: the same events make the same
// timeline, in whatever order they came.
import { plainTextOf } from '../ui/markdown-parser.ts'
import { encryptionOf } from './end-to-end/events.ts'
import type { Bot, Party, SendBody, SessionEvent, WireFile } from './frames.ts'
import type { OutboxEntry } from './outbox.ts'
import type { Agent, Card, Conversation, FileInfo, MessageItem, TimelineItem } from './state.ts'

/** What was said before the visitor said who they are: another session has it, and this page remembers it. */
export interface MergedHistory {
  events: readonly SessionEvent[]
  theirRead: number
}

export interface TimelineInput {
  earlier?: MergedHistory
  /** In the order of their seqs. */
  events: readonly SessionEvent[]
  /** The bot that was seen typing in the open conversation. */
  typingBot?: Bot | undefined
  unsent: readonly OutboxEntry[]
  failed: readonly OutboxEntry[]
  agentOf(id: string): Agent
  /** The team that the visitor chose for the conversation that begins with this item. */
  teamOf(key: string): string | null
  /** The node's address, for files. */
  base: string
  /** How far the agent has read, and the visitor. Null: nothing is known of it yet. */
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
  /** Conversations that this session has had, by which nodes number them. */
  count: number
}

/** How much of a message is converted to plain text for lists. */
const PREVIEW_CHARS_MAX = 600

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

export function fileInfo(base: string, file: WireFile): FileInfo {
  const { id, name, type, bytes, width, height, thumbnail } = file
  // Addresses begin with the node's root, which a proxy may have below a sub-path.
  const whole = (path: string) => new URL(path.replace(/^\//, ''), base).href
  const url = whole(file.url)
  const image = width && height ? { width, height, thumbnail: thumbnail ? whole(thumbnail) : url } : null
  return { id, name, type, bytes, url, image, ...(file.key && { secret: file.key }) }
}

export function buildTimeline(facts: TimelineInput): Timeline {
  return new TimelineBuilder(facts).build()
}

/** Reads the events once, in their order. */
class TimelineBuilder {
  #facts: TimelineInput
  #items: TimelineItem[] = []
  #messages = new Map<number, Mutable<MessageItem>>()
  #conversations: Mutable<Conversation>[] = []
  #card: Card | null = null
  #count = 0
  /** The newest conversation has been queued or assigned, so no bot can have it again. */
  #isWithAgents = false
  #unread = 0
  #hasUnreadAnswer = false
  #firstUnread: number | null = null

  constructor(facts: TimelineInput) {
    this.#facts = facts
  }

  build(): Timeline {
    if (this.#facts.earlier) this.#readEarlier(this.#facts.earlier)
    for (const event of this.#facts.events) this.#add(event)
    const { unsent, failed } = this.#facts
    for (const entry of [...failed, ...unsent].sort((a, b) => a.at - b.at)) this.#addUnsent(entry)
    this.#giveToBot(this.#facts.typingBot)
    return {
      items: this.#items,
      conversations: this.#conversations,
      // An unread answer comes first.
      card: this.#hasUnreadAnswer ? null : this.#card,
      unread: this.#unread,
      firstUnread: this.#firstUnread,
      count: this.#count,
    }
  }

  /** Merging closes the conversation there and goes on with it here, as one. */
  #readEarlier({ events, theirRead }: MergedHistory) {
    const facts = this.#facts
    this.#facts = { ...facts, theirRead, myRead: null }
    const last = events.at(-1)
    const isCut = last?.kind === 'closed' && last.by?.kind === 'system'
    for (const event of isCut ? events.slice(0, -1) : events) this.#add(event)
    // Nothing can be done to these any more.
    const old = ({ key }: { key: string }) => `earlier ${key}`
    this.#items = this.#items.map(item => ({
      ...item,
      key: old(item),
      seq: null,
      // Numbers of the other session mean something else here.
      ...(item.kind === 'message' && { replyTo: null }),
    }))
    this.#conversations = this.#conversations.map(each => ({ ...each, key: old(each) }))
    this.#messages.clear()
    this.#card = null
    this.#count = 0
    this.#facts = facts
  }

  get #last(): Mutable<Conversation> | undefined {
    return this.#conversations.at(-1)
  }

  #agent(party: Party | undefined): Agent | null {
    return party?.kind === 'agent' ? this.#facts.agentOf(party.id) : null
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
        return this.#join(this.#facts.agentOf(event.agent ?? ''), head)
      case 'queued':
      case 'reopened':
        this.#items.push({ ...head, kind: 'waiting' })
        // Whoever gave it back may have given it to another team.
        if (this.#last) Object.assign(this.#last, { state: 'waiting', team: null, bot: undefined })
        this.#isWithAgents = true
        return
      case 'closed':
        this.#items.push({ ...head, kind: 'ended', by: event.by?.kind ?? 'system', agent: this.#agent(event.by) })
        if (this.#last) this.#last.state = 'ended'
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
      files: attachments.map(file => fileInfo(this.#facts.base, file)),
      replyTo: event.reply_to ?? null,
      isEdited: false,
      isRecalled: text === '' && attachments.length === 0,
      reactions: [],
      choices: event.choices ?? [],
      delivery: !isMine ? null : seq <= this.#facts.theirRead ? 'read' : 'delivered',
      failure: null,
    }
    this.#messages.set(seq, item)
    this.#items.push(item)
    this.#recordMessage(item)
    this.#giveToBot(event.bot)
    if (isMine) this.#card = null
    else if (this.#countUnread(seq)) this.#hasUnreadAnswer = true
  }

  #giveToBot(bot: Bot | undefined) {
    const last = this.#last
    if (bot && last && last.state !== 'ended' && !this.#isWithAgents) Object.assign(last, { state: 'bot', bot })
  }

  /** Keeps the conversation's last words; a visitor's message opens one when none is open. */
  #recordMessage(item: MessageItem) {
    const { key, from, at, text, files } = item
    if (from === 'visitor') this.#ensureOpen(key, at)
    const last = this.#last
    const words = plainTextOf({ ...item, text: text.slice(0, PREVIEW_CHARS_MAX) })
    if (last) Object.assign(last, { lastAt: at, lastText: words || (files[0]?.name ?? '') })
  }

  /** Sees to it that there is an open conversation: a message opens one, and so does merging. */
  #ensureOpen(key: string, at: number): Mutable<Conversation> {
    let last = this.#last
    if (!last || last.state === 'ended') {
      const team = this.#facts.teamOf(key)
      last = { key, state: 'waiting', startedAt: at, lastAt: at, lastText: '', agent: null, team, rating: null }
      this.#conversations.push(last)
      this.#count++
      this.#isWithAgents = false
    }
    // One that was begun in the earlier session is the first of this one.
    this.#count ||= 1
    return last
  }

  /** Returns whether the item is unread. */
  #countUnread(seq: number): boolean {
    const { myRead } = this.#facts
    if (myRead === null || seq <= myRead) return false
    this.#unread++
    this.#firstUnread ??= seq
    return true
  }

  #join(agent: Agent, head: { key: string; seq: number; at: number }) {
    const last = this.#ensureOpen(head.key, head.at)
    const isNew = last.state !== 'open' || last.agent?.agent !== agent.agent
    if (isNew) this.#items.push({ ...head, kind: 'joined', agent })
    Object.assign(last, { agent, state: 'open', bot: undefined })
    this.#isWithAgents = true
  }

  #addPrompt(event: SessionEvent) {
    const { seq, ts: at, text = '', name = null } = event
    const agent = this.#agent(event.from)
    const key = `s${seq}`
    this.#items.push({ kind: 'prompt', key, seq, at, from: agent ? 'agent' : 'system', agent, name, text })
    this.#countUnread(seq)
    const { now, myRead } = this.#facts
    const isOver = event.until !== undefined && event.until <= now
    if (isOver || myRead === null || seq <= myRead) return
    this.#card = { key, kind: agent ? 'invitation' : 'prompt', text, name: agent?.name ?? name, agent }
  }

  #addUnsent({ cid, at, body, files = [], failure }: OutboxEntry) {
    if (body.edit || body.recall || body.react || body.rate || body.decline) {
      // What was done beside writing is shown as if it had happened.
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
      files: files.map(file => fileInfo(this.#facts.base, file)),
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

/** The event that comes of a send of the visitor. */
export function eventOf(
  { text, reply_to, edit, recall, react, rate, decline }: SendBody,
  place: { session: string; seq: number; ts: number; cid?: string },
  attachments?: readonly WireFile[],
): SessionEvent {
  const from = { kind: 'visitor', id: '' } as const
  const { session, seq, ts, cid } = place
  const head = { session, seq, ts, cid, from }
  if (edit) return { ...head, kind: 'edited', ...edit }
  if (recall) return { ...head, kind: 'recalled', ...recall }
  if (react) return { ...head, kind: 'reaction', ...react }
  if (rate) return { ...head, kind: 'rated', ...rate }
  if (decline) return { ...head, kind: 'declined', ...decline }
  return { ...head, kind: 'message', text, attachments, reply_to }
}

function react(item: Mutable<MessageItem>, emoji: string, isMine: boolean, on: boolean) {
  const whose = isMine ? 'isMine' : 'isTheirs'
  const known = item.reactions.find(reaction => reaction.emoji === emoji) ?? { emoji, isMine: false, isTheirs: false }
  const changed = { ...known, [whose]: on }
  const others = item.reactions.filter(reaction => reaction !== known)
  item.reactions = changed.isMine || changed.isTheirs ? [...others, changed] : others
}
