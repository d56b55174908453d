/** The base class of stores: it keeps the listeners, and the subclass keeps the state. */
export class Observable<State = void> {
  #listeners = new Set<(state: State) => void>()
  #isScheduled = false

  /** Returns a function that unsubscribes. */
  subscribe(listener: (state: State) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  protected get hasListeners(): boolean {
    return this.#listeners.size > 0
  }

  protected clearListeners(): void {
    this.#listeners.clear()
  }

  /** Reads the state for each listener, because an earlier listener may have changed it. */
  protected notify(current: () => State): void {
    for (const listener of this.#listeners) listener(current())
  }

  /** Runs `update` in a microtask, unless one is already scheduled: a burst of changes becomes one update. */
  protected schedule(update: () => void): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    queueMicrotask(() => {
      this.#isScheduled = false
      update()
    })
  }
}
