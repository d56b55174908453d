// The actions that views can perform on a chat, and their limits.
import type { Article, ChatState, Facts, FormName, FormValues, SuggestionEntry } from './state.ts'

/** The size limit of a message, in UTF-8 bytes. Views should show a counter from 15,000 bytes. */
export const TEXT_BYTES_MAX = 16_384
export const FILES_MAX = 8

/** The interface that views call. `Chat` implements it, and previews and view tests supply their own. */
export interface ChatActions {
  readonly state: ChatState
  /** Calls `listener` with each new state, but not with the current one. Returns a function that unsubscribes. */
  subscribe(listener: (state: ChatState) => void): () => void

  /**
   * Sends a message. `files` are keys of uploads, and `replyTo` is the seq of the message that it replies to.
   * The message appears in `items` immediately and is sent when the network is available. Returns its key, or null if
   * it is empty or too long. The composer then keeps the text.
   * It also returns null if a file is still uploading. The draft is then sent later, unless it changes or an upload
   * fails. See `isSendPending`.
   */
  send(text: string, more?: { files?: readonly string[]; replyTo?: number }): string | null
  /** Sends a `failed` message again, as a new one. */
  retry(key: string): void
  /** Removes a `failed` message from the list. */
  discard(key: string): void

  /** Starts an upload, which appears in `uploads`. Returns its key. */
  upload(file: File): string
  /** Cancels an upload, or removes a `done` file from `uploads`. */
  cancelUpload(key: string): void

  /** Call it whenever the composer changes. An empty draft means that typing has stopped. Agents see the draft. */
  typing(draft: string): void
  /** Keeps a form's unsubmitted values on this device. Without `values`, it deletes them. */
  setForm(name: FormName, values?: FormValues): void
  /** Marks the items up to this seq as read (default: all). Call it while they are on the screen. */
  read(upTo?: number): void

  react(seq: number, emoji: string, on: boolean): void
  /** Allowed for 15 minutes. See `canEdit`. */
  edit(seq: number, text: string): void
  /** Unsends a message. Allowed for 2 minutes. See `canRecall`. */
  recall(seq: number): void
  /** Rates the conversation from 1 (bad) to 5 (great). The latest rating replaces earlier ones. */
  rate(score: number, comment?: string): void
  endConversation(): void
  /** Asks the bot that is handling the conversation to hand it off to an agent. */
  handOff(): void
  /** Closes the card. If it is an agent's invitation, this also declines it. */
  dismissCard(): void

  /** The questions that may be suggested while the visitor types. Rejects when there is no connection. */
  suggestionEntries(): Promise<SuggestionEntry[]>
  /** Searches the help center. An empty query lists its first articles. Rejects when there is no connection. */
  articles(query: string): Promise<Article[]>

  /** Requests the site's settings, and an app's identity, without waiting for the next automatic attempt. */
  retryLoading(): void
  /** Loads the page of `items` before the first one. */
  loadEarlier(): Promise<void>

  /**
   * Adds facts about the visitor (`name`, `email`, ...) to the existing ones. Call it before the first message.
   * `isTyped` is true for the visitor's form answers, which the host page's facts never replace.
   */
  about(facts: Facts, isTyped?: boolean): void
  /** Selects the team for future conversations. With null, the site's routing rules decide. */
  setTeam(team: string | null): void

  /** Returns the transcript as a printable page or as JSON. Rejects when there is no connection. */
  transcript(format: 'html' | 'json'): Promise<Blob>
  /** Whether the site sends email and the visitor has a verified address. Rejects when there is no connection. */
  canMailTranscript(): Promise<boolean>
  /** Emails the transcript to the visitor's verified address. */
  mailTranscript(): Promise<'sent' | 'no_address' | 'later'>
}

/** The page names a user who could not be verified, so the chat shows no conversation and accepts no message. */
export const isLockedOut = ({ refused }: Pick<ChatState, 'refused'>) =>
  refused === 'link_expired' || refused === 'identity_refused'
