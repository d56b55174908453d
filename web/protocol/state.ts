// What the widget's screens are drawn from. A `ChatState` is a snapshot: it never changes, the next one takes its place,
// and parts that stayed the same are the same objects.
import type { Bot } from './frames.ts'

export interface ChatState {
  /**
   * `idle`: no socket is needed yet, because the visitor has not acted. `connecting`: for up to 3 s, worth no word.
   * `offline`: longer than that. Writing goes on in every state.
   */
  connection: 'idle' | 'connecting' | 'online' | 'offline'
  /** Why the chat cannot be used: the site requires a verified visitor, does not exist, or has no trusted key. */
  refused: 'identity_required' | 'no_site' | 'encryption' | null
  /** New messages are end-to-end encrypted. */
  isEncrypted?: boolean | undefined
  /** The server accepts no new visitors for now. Unsent messages are kept, and sent when it does again. */
  isUnavailable: boolean
  site: SiteInfo
  /** The greeting of the visitor's variant. Empty for the site's own, and undefined until that is known. */
  greeting?: Translations | undefined
  /** Null until the visitor acts or is known from an earlier visit. */
  visitor: { visitor: string; session: string } | null
  /** The site has verified who the visitor is. */
  isIdentified?: boolean
  /** The address that the visitor or the page has given. */
  email?: string | undefined
  /** The team that is chosen for the next conversation. */
  team?: string | undefined
  /** Oldest first; what is not sent yet stands at the end. */
  items: readonly TimelineItem[]
  /** False once `items` begins with the first event of the session. */
  hasEarlier: boolean
  isLoadingEarlier: boolean
  /** Files that were chosen and belong to no message yet. */
  uploads: readonly Upload[]
  /** Those whose first event is in `items`, oldest first. */
  conversations: readonly Conversation[]
  /** The newest, open or not. Null before the first message. */
  conversation: Conversation | null
  /** The place in the queue, while the conversation waits. */
  queue: QueueStatus | null
  /** The agent who is writing just now. */
  typing: Agent | null
  /** Set while a bot is writing its answer. */
  botDraft?: BotDraft | null
  /** Whether the conversation's agent has a console open. Null: not known. */
  isAgentOnline: boolean | null
  /** Messages of others that `read()` has not covered. */
  unread: number
  /** The seq of the first of them, for a line "New messages". */
  firstUnread: number | null
  /** What a trigger or an agent said before the visitor wrote, until it is answered, declined or over. */
  card: Card | null
  /** The last text given to `typing()`: it outlives the page, and `send` empties it. */
  draft: string
  /** The newest conversation has ended, an agent was in it, and it may be rated (again). */
  canRate: boolean
}

export interface SiteInfo {
  /** False while nothing is known of the site: show the panel's header, not "closed". */
  isLoaded: boolean
  isOpen: boolean
  /** When it opens again, in ms since 1970. Null: open, or nobody knows. */
  opens: number | null
  appearance: Appearance
  teams: readonly Team[]
  agents: readonly Agent[]
  /** The usual time to an answer. */
  replyMinutes: number | null
  /** False if no agent is online. Older nodes send none of the following. */
  isAvailable?: boolean
  /** A bot answers first. */
  hasBot?: boolean
  isEncrypted?: boolean
  hasTriggers?: boolean
  hasGreetingExperiments?: boolean
  /** The site has listed teams for visitors to choose from. */
  canChooseTeam?: boolean
  /** The site can send missed replies, and transcripts, by email. */
  emailsReplies?: boolean
  emailsTranscripts?: boolean
}

/** Every part may be missing: the site has not set it. */
export interface Appearance {
  name?: string
  /** `#rrggbb` */
  color?: string
  corner?: 'left' | 'right'
  offset_x?: number
  offset_y?: number
  /** The bubble's text. */
  label?: Translations
  /** An absolute URL. */
  logo?: string | null
  hide_branding?: boolean
  hide_agents?: boolean
  /** The widget suggests questions while the visitor types. */
  suggestions?: boolean
  greeting?: Translations
  topics?: Readonly<Record<string, readonly string[]>>
  /** Asked before the first message. `name` is `name`, `email`, or whatever the site wants to know. */
  fields?: readonly FormField[]
  privacy_url?: string
}

/** By language, such as `en` or `zh-CN`. `localized()` picks one. */
export type Translations = Readonly<Record<string, string>>

export interface FormField {
  name: string
  required?: boolean
  type?: 'text' | 'email' | 'phone' | 'select' | 'textarea' | null
  label?: Translations
  options?: readonly { value: string; label?: Translations }[]
}

/** The phrasings of one knowledge base entry. */
export interface SuggestionEntry {
  questions: string[]
}

export interface Team {
  team: string
  name: string
}

export interface Agent {
  agent: string
  /** Null: the node tells no names. Say "we" or the site's name, never the id. */
  name: string | null
  picture: string | null
}

export interface BotDraft {
  bot: Bot
  /** The answer so far, in Markdown. Empty before the first chunk and after a missed one. */
  text: string
}

export type TimelineItem = MessageItem | PromptItem | JoinedItem | WaitingItem | EndedItem

interface Item {
  /** Stays the same from `sending` to `read`: use it as the list's key. */
  key: string
  /** Its number in the session. Null until the node has it. */
  seq: number | null
  /** In ms since 1970. */
  at: number
}

export interface MessageItem extends Item {
  kind: 'message'
  from: 'visitor' | 'agent' | 'system'
  /** Who, when `from` is `agent`. */
  agent: Agent | null
  /** The bot that wrote it. */
  bot?: Bot
  /** Markdown if a bot or an agent wrote it. Empty with `files`, or when it was recalled. */
  text: string
  files: readonly FileInfo[]
  /** The seq of the message that this one answers. */
  replyTo: number | null
  /** Set if it is end-to-end encrypted. */
  encryption?: 'decrypted' | 'unreadable'
  isEdited: boolean
  isRecalled: boolean
  reactions: readonly Reaction[]
  /** Answers to choose from; the chosen one is sent as a text with `replyTo`. */
  choices: readonly string[]
  /** Of the visitor's own messages; null for others. */
  delivery: 'sending' | 'delivered' | 'read' | 'failed' | null
  /** Why it `failed`: `forbidden` includes filters and blocked words. `retry(key)` cannot help with `too_long`. */
  failure: 'refused' | 'forbidden' | 'too_long' | null
}

export interface Reaction {
  emoji: string
  /** The visitor put it there. */
  isMine: boolean
  isTheirs: boolean
}

/** A trigger's text, or an agent's first word. The visitor's answer opens the conversation. */
export interface PromptItem extends Item {
  kind: 'prompt'
  from: 'agent' | 'system'
  agent: Agent | null
  /** As whom the trigger speaks. */
  name: string | null
  text: string
}

/** An agent has the conversation from here on. */
export interface JoinedItem extends Item {
  kind: 'joined'
  agent: Agent
}

/** The conversation waits for an agent again. */
export interface WaitingItem extends Item {
  kind: 'waiting'
}

export interface EndedItem extends Item {
  kind: 'ended'
  by: 'visitor' | 'agent' | 'system'
  agent: Agent | null
}

export interface FileInfo {
  id: string
  name: string
  type: string
  bytes: number
  /** Whole addresses, good for at least an hour. Images are shown, everything else is only ever saved. */
  url: string
  image: { width: number; height: number; thumbnail: string } | null
  /** Set if the content at `url` is encrypted. */
  secret?: string
}

export interface Upload {
  key: string
  name: string
  bytes: number
  /** 0 to 1 */
  progress: number
  /** `waiting`: no network or no room; it goes on by itself. */
  state: 'uploading' | 'waiting' | 'done' | 'failed'
  /** It is `waiting` because of a rate limit. */
  isLimited?: boolean
  /** `too_large`: above 10 MiB or a proxy's limit. `quota`: too many files today. `storage_full`: the site's quota or the disk is full. `empty`: no bytes. */
  failure: 'too_large' | 'quota' | 'storage_full' | 'empty' | 'refused' | null
  /** Once it is `done`. */
  file: FileInfo | null
}

export interface Conversation {
  /** The key of its first item. */
  key: string
  state: 'bot' | 'waiting' | 'open' | 'ended'
  /** The bot that has the conversation, or had it until it ended. */
  bot?: Bot
  startedAt: number
  /** When something was last said in it. */
  lastAt: number
  lastText: string
  /** Who has or had it last. */
  agent: Agent | null
  /** The team that the visitor chose for it, while it is known to be there. */
  team: string | null
  rating: { score: number; comment: string } | null
}

export interface QueueStatus {
  /** 1 is next, 0: an agent is being asked. */
  position: number
  waitMs: number | null
  /** The site is closed until then; 0: nobody knows until when. Null: it is open. */
  opens: number | null
}

export interface Card {
  key: string
  kind: 'prompt' | 'invitation'
  text: string
  /** As whom it is said; null: the site. */
  name: string | null
  agent: Agent | null
}

/** Who the visitor is, proved by the site's server: see docs/REST.md. */
export type Identity = { token: string } | { hmac: { user: string; hash: string } }

/** What the page knows of its visitor: up to 32 facts. */
export type Facts = Readonly<Record<string, string>>
