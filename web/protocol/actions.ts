// What screens may do with a chat, and its limits.
import type { ChatState, Facts, SuggestionEntry } from './state.ts'

/** Messages above this many bytes of UTF-8 are not taken. Show a counter from 15,000 on. */
export const TEXT_BYTES_MAX = 16_384
export const FILES_MAX = 8

/** What the screens call. `Chat` does it for real; previews and tests of screens bring their own. */
export interface ChatActions {
  readonly state: ChatState
  /** Called with each new state, not with the one that is there. Returns how to stop. */
  subscribe(listener: (state: ChatState) => void): () => void

  /**
   * Sends a text, perhaps with the `done` uploads of these keys, perhaps as the answer to the message with seq `replyTo`.
   * It is in `items` at once and goes by itself when there is a network. Returns its key; null when there is nothing to
   * send, or it is too long (then nothing is lost: the text is still the composer's).
   */
  send(text: string, more?: { files?: readonly string[]; replyTo?: number }): string | null
  /** Sends a `failed` message again, as a new one. */
  retry(key: string): void
  /** Takes a `failed` message off the list. */
  discard(key: string): void

  /** Begins to upload, shown in `uploads`. Returns its key. */
  upload(file: File): string
  /** Ends an upload, or takes a file that is `done` out of `uploads`. */
  cancelUpload(key: string): void

  /** Call at each change of the composer; an empty text says that the visitor has stopped. Agents see the draft. */
  typing(draft: string): void
  /** Marks the items up to this seq as read (default: all). Call it while they are on the screen. */
  read(upTo?: number): void

  react(seq: number, emoji: string, on: boolean): void
  /** Possible for 15 minutes, see `canEdit`. */
  edit(seq: number, text: string): void
  /** Takes a message back: possible for 2 minutes, see `canRecall`. */
  recall(seq: number): void
  /** 1 (bad) to 5 (great). The last one counts. */
  rate(score: number, comment?: string): void
  endConversation(): void
  /** Asks the bot that has the conversation to hand it off to an agent. */
  handOff(): void
  /** Closes the card; declines when it is an agent's invitation. */
  dismissCard(): void

  /** The questions that may be suggested while the visitor types. Rejects when there is no connection. */
  suggestionEntries(): Promise<SuggestionEntry[]>

  /** Loads the page of `items` before the first one. */
  loadEarlier(): Promise<void>

  /** What the page or its form knows of the visitor (`name`, `email`, ...), added to what was said before. Say it before the first message. */
  about(facts: Facts): void
  /** Who shall answer from the next conversation on. Null: whoever the site's rules say. */
  setTeam(team: string | null): void

  /** What was said, as a page to print or save, or as data. Rejects when there is no connection. */
  transcript(format: 'html' | 'json'): Promise<Blob>
  /** Whether the site sends email and the visitor has a verified address. Rejects when there is no connection. */
  canMailTranscript(): Promise<boolean>
  /** Sends it to the visitor's verified address. */
  mailTranscript(): Promise<'sent' | 'no_address' | 'later'>
}
