const FRESH_MS = 60_000

/** Caches whether the site has an optional feature, so that the console does not ask on every use. */
export class FeatureCheck {
  isOn = false
  #check: () => Promise<boolean>
  #checkedAt = Number.NEGATIVE_INFINITY
  #result = Promise.resolve(false)

  constructor(check: () => Promise<boolean>) {
    this.#check = check
  }

  /** Never rejects: a failed check keeps the last result. */
  load(): Promise<boolean> {
    if (Date.now() - this.#checkedAt < FRESH_MS) return this.#result
    this.#checkedAt = Date.now()
    this.#result = this.#refresh()
    return this.#result
  }

  async #refresh() {
    this.isOn = await this.#check().catch(() => this.isOn)
    return this.isOn
  }
}
