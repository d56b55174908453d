// Distinguishes single-letter shortcuts from text that is typed while no field has the focus.

/** A key that is pressed this soon after typed text also counts as text. */
const TYPING_GAP_MS = 1000
/** How long a delayed shortcut waits for a second letter. */
const CONFIRM_MS = 400

export class ShortcutGuard {
  #typedAt = Number.NEGATIVE_INFINITY
  #delayed: ReturnType<typeof setTimeout> | undefined

  /** Whether the next letter counts as text: the agent has just typed, or a delayed shortcut is pending. */
  get isTyping(): boolean {
    return this.#delayed !== undefined || Date.now() - this.#typedAt < TYPING_GAP_MS
  }

  /** Records a key that was text, and cancels a delayed shortcut. */
  recordTyping(): void {
    this.cancel()
    this.#typedAt = Date.now()
  }

  /** The agent has stopped typing, so the next letter can be a shortcut. */
  endTyping(): void {
    this.#typedAt = Number.NEGATIVE_INFINITY
  }

  /** Runs the action unless more text follows. */
  delay(action: () => void): void {
    this.#delayed = setTimeout(() => {
      this.#delayed = undefined
      action()
    }, CONFIRM_MS)
  }

  cancel(): void {
    clearTimeout(this.#delayed)
    this.#delayed = undefined
  }
}
