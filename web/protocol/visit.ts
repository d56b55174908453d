// Where the visitor is on the site, and when its triggers may speak. A page knows the time and how far it was scrolled;
// everything else the node has looked at.
import type { Requests, ServerFrame, VisitedPage, WireTrigger } from './frames.ts'

const PAGES_MAX = 20
const URL_BYTES_MAX = 512
const TITLE_CHARS_MAX = 128 / 4
/** A visit is over when no page was opened for so long. */
const VISIT_ENDS_MS = 30 * 60_000

/** What is kept of the visit from one page to the next. */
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
  if (visit && last && now - last.at < VISIT_ENDS_MS) {
    if (last.url === page.url && last.title === title) return visit
    return { ...visit, trail: [...visit.trail, { url: page.url, title, at: now }].slice(-PAGES_MAX) }
  }
  const begun: Visit = { since: now, trail: [{ url: page.url, title, at: now }], visits: (visit?.visits ?? 0) + 1 }
  if (isValidUrl(page.referrer)) begun.referrer = page.referrer
  return begun
}

type SendRequest = <V extends keyof Requests>(
  verb: V,
  body: Requests[V],
  onAnswer: (frame: ServerFrame) => void,
) => boolean

/** Waits for what triggers wait for, and tells the node, one after the other. */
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

  constructor(ask: SendRequest) {
    this.#request = ask
  }

  /** Another page, or the same one on a new connection. */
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
    const ripe = waits.findIndex(wait => wait <= 0)
    const trigger = this.#waiting[ripe]
    if (trigger) {
      this.#waiting = this.#waiting.filter(each => each !== trigger)
      this.#isRequestPending = this.#request(
        'trigger',
        { session: this.#session, trigger: trigger.trigger },
        ({ ok }) => {
          this.#isRequestPending = false
          // It was said, and nothing else is now.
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
