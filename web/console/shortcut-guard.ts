// Distinguishes single-letter shortcuts from text that is typed while no field has the focus.

/** Keys that follow text within this time are text, too. */
const RUN_GAP_MS = 1000
/** How long a delayed shortcut waits for a second letter. */
const CONFIRM_MS = 400

export class ShortcutGuard {
  #typedAt = Number.NEGATIVE_INFINITY
  #delayed: ReturnType<typeof setTimeout> | undefined

  /** The next letter continues some text, or turns a delayed shortcut into the start of a word. */
  get isTyping(): boolean {
    return this.#delayed !== undefined || Date.now() - this.#typedAt < RUN_GAP_MS
  }

  /** Records a key that was text, and cancels a delayed shortcut. */
  typed(): void {
    this.cancel()
    this.#typedAt = Date.now()
  }

  /** The agent has stopped typing, so the next letter can be a shortcut. */
  endRun(): void {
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
