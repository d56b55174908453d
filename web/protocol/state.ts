// The state that the widget renders. A `ChatState` is an immutable snapshot, and unchanged parts keep their identity
// from one snapshot to the next.
import type { Bot } from './frames.ts'

export interface ChatState {
  /**
   * `idle`: no socket is needed yet, because the visitor has not acted. `connecting`: disconnected for up to 3 s, which
   * is not shown. `offline`: disconnected for longer. The visitor can write in every state.
   */
  connection: 'idle' | 'connecting' | 'online' | 'offline'
  /** Why the chat cannot be used: the visitor is not verified, or the site does not exist or has no trusted key. */
  refused: 'identity_required' | 'identity_refused' | 'no_site' | 'encryption' | 'link_expired' | null
  /** New messages are end-to-end encrypted. */
  isEncrypted?: boolean | undefined
  /** The server accepts no new visitors for now. Unsent messages are kept, and sent once it recovers. */
  isUnavailable: boolean
  site: SiteInfo
  /** The greeting of the visitor's experiment variant. Empty for the site's default, and undefined until known. */
  greeting?: Translations | undefined
  /** Null until the visitor acts or is known from an earlier visit. */
  visitor: { visitor: string; session: string } | null
  /** The site has verified who the visitor is. */
  isIdentified?: boolean
  /** The address to which replies go. It may have been given on another device, or signed by the site. */
  email?: string | undefined
  /** The site or an agent has set the address, or may have, so the visitor cannot give another one. */
  isEmailLocked?: boolean
  /** The address gets replies without a confirmation request. */
  isEmailConfirmed?: boolean
  /** The team that is chosen for the next conversation. */
  team?: string | undefined
  /** Oldest first, with unsent messages at the end. */
  items: readonly TimelineItem[]
  /** False once `items` begins with the first event of the session. */
  hasEarlier: boolean
  isLoadingEarlier: boolean
  /** Selected files that are not attached to a message yet. They survive page loads. */
  uploads: readonly Upload[]
  /** The visitor has sent the draft, which is waiting for its uploads. */
  isSendPending?: boolean
  /** The conversations whose first event is in `items`, oldest first. */
  conversations: readonly Conversation[]
  /** The newest conversation, open or closed. Null before the first message. */
  conversation: Conversation | null
  /** The queue position, while the conversation is waiting. */
  queue: QueueStatus | null
  /** The agent who is typing. */
  typing: Agent | null
  /** Set while a bot is writing its answer. */
  botDraft?: BotDraft | null
  /** Whether the conversation's agent has a console open. Null: not known. */
  isAgentOnline: boolean | null
  /** The number of incoming messages that `read()` has not marked as read. */
  unread: number
  /** The seq of the first unread message, for the "New messages" divider. */
  firstUnread: number | null
  /** A prompt or an invitation, until it is answered, is declined or expires. */
  card: Card | null
  /** The last text passed to `typing()`. It survives page loads, and `send` clears it. */
  draft: string
  /** The unsubmitted values that were passed to `setForm()`. They survive page loads. */
  forms?: Partial<Record<FormName, FormValues | undefined>>
  /** The newest conversation has ended and had an agent, so it can be rated or rated again. */
  canRate: boolean
}

/** `target` is the message that the composer replies to or edits. */
export type FormName = 'preChat' | 'email' | 'changedEmail' | 'rating' | 'target'
export type FormValues = Readonly<Record<string, string>>

export interface SiteInfo {
  /** The size of the largest file that a visitor can upload. */
  fileBytesMax?: number
  /** False until the settings have loaded. Until then, views should show the panel's header and not "closed". */
  isLoaded: boolean
  isOpen: boolean
  /** The next opening time in Unix milliseconds. Null if the site is open or the time is unknown. */
  opens: number | null
  appearance: Appearance
  teams: readonly Team[]
  agents: readonly Agent[]
  /** The typical reply time. */
  replyMinutes: number | null
  /** False if no agent is online. This field and the following ones are absent until the settings have loaded. */
  isAvailable?: boolean
  /** A bot answers first. */
  hasBot?: boolean
  /** `hasBot` can change with the page. */
  isBotPerPage?: boolean
  isEncrypted?: boolean
  hasTriggers?: boolean
  hasGreetingExperiments?: boolean
  /** The site has listed teams for visitors to choose from. */
  canChooseTeam?: boolean
  /** Every node keeps the facts that a request omits. */
  keepsFacts?: boolean
  /** The site can send missed replies, and transcripts, by email. */
  emailsReplies?: boolean
  emailsTranscripts?: boolean
}

/** A field is missing if the site has not set it. */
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
  /** Agents see what the visitor is typing. */
  typing_preview?: boolean
  help_center?: boolean
  greeting?: Translations
  topics?: Readonly<Record<string, readonly string[]>>
  /** The fields of the pre-chat form. A field's `name` is `name`, `email` or a custom name. */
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
  /** Null if the node does not send names. Show "we" or the site's name then, never the ID. */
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
  /** A stable list key. It does not change between `sending` and `read`. */
  key: string
  /** The item's sequence number. Null until a node has acked it. */
  seq: number | null
  /** In Unix milliseconds. */
  at: number
}

export interface MessageItem extends Item {
  kind: 'message'
  from: 'visitor' | 'agent' | 'system'
  /** The author, if `from` is `agent`. */
  agent: Agent | null
  /** The bot that wrote it. */
  bot?: Bot
  /** Markdown if a bot or an agent wrote it. Empty if it has only files or was recalled. */
  text: string
  files: readonly FileInfo[]
  /** The seq of the message that this one replies to. */
  replyTo: number | null
  /** Set if it is end-to-end encrypted. */
  encryption?: 'decrypted' | 'unreadable'
  isEdited: boolean
  isRecalled: boolean
  reactions: readonly Reaction[]
  /** Quick replies. The chosen one is sent as a message with `replyTo`. */
  choices: readonly string[]
  /** The delivery state of the visitor's own messages. Null for other messages. */
  delivery: 'sending' | 'delivered' | 'read' | 'failed' | null
  /** Why it `failed`: `forbidden` includes filters and blocked words. `retry(key)` cannot help with `too_long`. */
  failure: 'refused' | 'forbidden' | 'too_long' | null
}

export interface Reaction {
  emoji: string
  /** The visitor added this reaction. */
  isMine: boolean
  isTheirs: boolean
}

/** A trigger's prompt or an agent's invitation. The visitor's reply opens the conversation. */
export interface PromptItem extends Item {
  kind: 'prompt'
  from: 'agent' | 'system'
  agent: Agent | null
  /** The sender name that the trigger shows. */
  name: string | null
  text: string
}

/** An agent was assigned to the conversation. */
export interface JoinedItem extends Item {
  kind: 'joined'
  agent: Agent
}

/** The conversation is back in the queue. */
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
  /** An absolute URL that is valid for at least an hour. Images are displayed, and other files are only downloaded. */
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
  /** `waiting`: the network is down or the node is busy. The upload resumes automatically. */
  state: 'uploading' | 'waiting' | 'done' | 'failed'
  /** It is `waiting` because of a rate limit. */
  isLimited?: boolean
  /**
   * `too_large`: above the site's or a proxy's limit. `quota`: too many files today. `storage_full`: the site's quota or
   * the disk is full. `empty`: the file has no bytes.
   */
  failure: 'too_large' | 'quota' | 'storage_full' | 'empty' | 'refused' | null
  /** The limit that a `too_large` file exceeds, if it is known. */
  bytesMax?: number
  /** Set once the upload is `done`. */
  file: FileInfo | null
}

export interface Conversation {
  /** The key of its first item. */
  key: string
  state: 'bot' | 'waiting' | 'open' | 'ended'
  /** The bot that has the conversation, or had it until it ended. */
  bot?: Bot
  startedAt: number
  /** The time of the last message. */
  lastAt: number
  lastText: string
  /** The current or last assignee. */
  agent: Agent | null
  /** The team that the visitor chose. Null once the conversation may have moved to another team. */
  team: string | null
  rating: { score: number; comment: string } | null
}

export interface QueueStatus {
  /** 1 means next in line, and 0 means that the conversation is being offered to an agent. */
  position: number
  waitMs: number | null
  /** When the site reopens, or 0 if that is unknown. Null if the site is open. */
  opens: number | null
}

export interface Card {
  key: string
  kind: 'prompt' | 'invitation'
  text: string
  /** The sender's name. Null means the site. */
  name: string | null
  agent: Agent | null
}

/** A proof of the visitor's identity, signed by the site's server. See docs/REST.md. */
export type Identity = { token: string } | { hmac: { user: string; hash: string } }

/** Up to 32 facts that the host page provides about the visitor. */
export type Facts = Readonly<Record<string, string>>

/** An article of the help center. */
export interface Article {
  title: string
  /** In Markdown. */
  answer: string
  /** Only for an answer with headings, tables or images: its HTML, and its text in the Markdown of chat. */
  html?: string
  text?: string
  /** The URL of the node that has the images. */
  base?: string
}
