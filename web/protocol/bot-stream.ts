// Assembles a bot's answer from its typing frames. The chunks are only a preview: the complete answer is a message.
import { TEXT_BYTES_MAX } from './actions.ts'
import type { SessionEvent, TypingFrame } from './frames.ts'
import type { BotDraft } from './state.ts'

const EXPIRES_MS = 6000

/** Whether the event takes the conversation away from its bot. */
export const endsBotTurn = ({ kind }: SessionEvent) => kind === 'queued' || kind === 'assigned' || kind === 'closed'

export class BotStream {
  /** Null: no bot is typing. */
  draft: BotDraft | null = null
  #text = ''
  #bytes = 0
  /** Frames and events travel separately, so a chunk can arrive after the event that ended its answer. */
  #hasEnded = false
  #timer: ReturnType<typeof setTimeout> | undefined
  #onExpire: () => void

  constructor(onExpire: () => void) {
    this.#onExpire = onExpire
  }

  handleTyping({ bot, on, draft = '', offset = 0 }: TypingFrame): void {
    if (bot && !on) this.clear()
    if (!bot || !on || (this.#hasEnded && offset > 0)) return
    this.#hasEnded = false
    if (offset === 0) this.clear()
    // An empty chunk at the expected offset is a keepalive.
    const isNext = offset === this.#bytes && offset < TEXT_BYTES_MAX
    if (isNext) {
      this.#text += draft
      this.#bytes += new TextEncoder().encode(draft).length
    }
    this.draft = { bot, text: isNext ? this.#text : '' }
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.clear()
      this.#onExpire()
    }, EXPIRES_MS)
  }

  handleEvent(event: SessionEvent): void {
    if (!endsBotTurn(event) && !(event.kind === 'message' && event.bot)) return
    this.clear()
    this.#hasEnded = true
  }

  clear(): void {
    clearTimeout(this.#timer)
    this.draft = null
    this.#text = ''
    this.#bytes = 0
  }
}
