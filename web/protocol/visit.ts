// Tracks the visitor's page views and decides when triggers fire. The client checks only time and scroll depth, because
// the node has already checked all other conditions.
import type { Requests, ServerFrame, VisitedPage, WireTrigger } from './frames.ts'

const PAGES_MAX = 20
const URL_BYTES_MAX = 512
const TITLE_CHARS_MAX = 128 / 4
/** A visit ends after this long without a page view. */
const VISIT_TIMEOUT_MS = 30 * 60_000

/** The visit's state that persists across page loads. */
export interface Visit {
  since: number
  trail: readonly VisitedPage[]
  referrer?: string
  visits: number
}

export type Page = { url: string; title: string; referrer?: string }

const isValidUrl = (url: string | undefined): url is string =>
  url !== undefined && /^https?:/.test(url) && new TextEncoder().encode(url).length <= URL_BYTES_MAX

export function nextPage(visit: Visit | undefined, page: Page, now: number): Visit | undefined {
  if (!isValidUrl(page.url)) return visit
  const last = visit?.trail.at(-1)
  const title = [...page.title].slice(0, TITLE_CHARS_MAX).join('')
  if (visit && last && now - last.at < VISIT_TIMEOUT_MS) {
    if (last.url === page.url && last.title === title) return visit
    return { ...visit, trail: [...visit.trail, { url: page.url, title, at: now }].slice(-PAGES_MAX) }
  }
  const newVisit: Visit = { since: now, trail: [{ url: page.url, title, at: now }], visits: (visit?.visits ?? 0) + 1 }
  if (isValidUrl(page.referrer)) newVisit.referrer = page.referrer
  return newVisit
}

type SendRequest = <V extends keyof Requests>(
  verb: V,
  body: Requests[V],
  onResponse: (frame: ServerFrame) => void,
) => boolean

/** Waits for each trigger's time and scroll conditions, and reports due triggers to the node one at a time. */
export class Triggers {
  #request: SendRequest
  #waiting: readonly WireTrigger[] = []
  #session = ''
  #pageAt = 0
  #siteAt = 0
  #scroll = 0
  #isRequestPending = false
  #isPaused = true
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(request: SendRequest) {
    this.#request = request
  }

  /** Called for each new page, and for the same page after a reconnect. */
  setVisit({ trail, since }: Visit): void {
    const at = trail.at(-1)?.at ?? 0
    if (at !== this.#pageAt) this.#scroll = 0
    this.#pageAt = at
    this.#siteAt = since
  }

  set({ session, triggers }: NonNullable<ServerFrame['triggers']>): void {
    this.#session = session
    this.#waiting = triggers
    this.#evaluate()
  }

  scrolled(percent: number): void {
    this.#scroll = Math.max(this.#scroll, percent)
    this.#evaluate()
  }

  /** No trigger fires while paused, which is the initial state. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return
    this.#isPaused = isPaused
    this.#evaluate()
  }

  stop(): void {
    this.#waiting = []
    clearTimeout(this.#timer)
  }

  #evaluate() {
    clearTimeout(this.#timer)
    if (this.#isRequestPending || this.#isPaused) return
    const waits = this.#waiting.map(({ page_s = 0, site_s = 0, scroll = 0 }) =>
      scroll > this.#scroll
        ? Number.POSITIVE_INFINITY
        : Math.max(this.#pageAt + page_s * 1000, this.#siteAt + site_s * 1000) - Date.now(),
    )
    const dueIndex = waits.findIndex(wait => wait <= 0)
    const trigger = this.#waiting[dueIndex]
    if (trigger) {
      this.#waiting = this.#waiting.filter(each => each !== trigger)
      this.#isRequestPending = this.#request(
        'trigger',
        { session: this.#session, trigger: trigger.trigger },
        ({ ok }) => {
          this.#isRequestPending = false
          // The prompt was shown, so no other trigger may fire now.
          if (ok) this.stop()
          else this.#evaluate()
        },
      )
      return
    }
    const next = Math.min(...waits)
    if (Number.isFinite(next)) this.#timer = setTimeout(() => this.#evaluate(), next)
  }
}
