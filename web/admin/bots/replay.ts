// Replays questions against a bot, one at a time. The questions, results and ratings exist only in the page's memory,
// because a stored copy of a visitor's text would outlive its erasure.
import type { SiteResponse } from '../../api/schemas.ts'
import type { Site } from '../site/site.ts'
import { slowRequest } from '../site/slow-request.ts'
import { botPath } from './bot.ts'
import type { Bot, TestResult } from './types.ts'

export const OWN_QUESTIONS_MAX = 50
/** More failures in a row could open the circuit breaker, which visitors' questions share. */
const LLM_ERRORS_MAX = 3

export type Rating = 'good' | 'bad'

export interface Attempt {
  result: TestResult
  rating: Rating | null
}

export class Replay {
  /** Null until they are loaded. */
  recent: SiteResponse<'FirstQuestions'> | null = null
  own: readonly string[] = []
  llmDecides: boolean
  state: 'idle' | 'running' | 'stopping' | 'llm_failing' = 'idle'
  onChange = () => {}
  readonly #site: Site
  readonly #path: string
  /** Each mode has its own results, so that the two can be compared. */
  readonly #attempts = { llm: new Map<string, Attempt>(), matching: new Map<string, Attempt>() }

  constructor(site: Site, bot: Bot) {
    this.#site = site
    this.#path = botPath(bot.name)
    this.llmDecides = bot.llm !== null
  }

  get questions(): string[] {
    return [...new Set([...this.own, ...(this.recent?.questions ?? [])])]
  }

  get attempts(): Map<string, Attempt> {
    return this.#attempts[this.llmDecides ? 'llm' : 'matching']
  }

  /** The questions without a result, followed by those on which the LLM failed. */
  get pending(): string[] {
    const { questions, attempts } = this
    const failed = questions.filter(question => attempts.get(question)?.result.llm_error)
    return [...questions.filter(question => !attempts.has(question)), ...failed]
  }

  get isRunning(): boolean {
    return this.state === 'running' || this.state === 'stopping'
  }

  get hasRatings(): boolean {
    return Object.values(this.#attempts).some(attempts => [...attempts.values()].some(({ rating }) => rating))
  }

  get totals() {
    const totals = { answered: 0, unsure: 0, handed_off: 0, failed: 0, good: 0, bad: 0 }
    for (const { result, rating } of this.attempts.values()) {
      totals[kindOf(result)]++
      if (rating) totals[rating]++
    }
    return totals
  }

  /** Loads the newest questions, and discards all results. Rejects with `ApiError`. */
  async load(): Promise<void> {
    this.recent = await slowRequest(this.#site, 'GET', `${this.#path}/questions`)
    for (const attempts of Object.values(this.#attempts)) attempts.clear()
    this.#setState('idle')
  }

  /** Adds one question for each line. Returns the lines for which there is no room. */
  add(text: string): string {
    const known = this.questions
    const lines = [...new Set(text.split('\n').map(line => line.trim()))].filter(line => line && !known.includes(line))
    this.own = [...lines.splice(0, OWN_QUESTIONS_MAX - this.own.length), ...this.own]
    this.onChange()
    return lines.join('\n')
  }

  setMode(llmDecides: boolean): void {
    if (this.isRunning) return
    this.llmDecides = llmDecides
    this.#setState('idle')
  }

  /** Choosing the same rating again removes it. */
  rate(attempt: Attempt, rating: Rating): void {
    attempt.rating = attempt.rating === rating ? null : rating
    this.onChange()
  }

  /** Asks the pending questions. Rejects with `ApiError`, and can then be called again. */
  async run(): Promise<void> {
    if (this.isRunning) return
    this.#setState('running')
    let errors = 0
    try {
      for (const text of this.pending) {
        if (this.state !== 'running' || errors === LLM_ERRORS_MAX) break
        const body = { text, llm_decides: this.llmDecides }
        const result = await slowRequest<TestResult>(this.#site, 'POST', `${this.#path}/test`, body)
        errors = result.llm_error ? errors + 1 : 0
        this.attempts.set(text, { result, rating: null })
        this.onChange()
      }
    } finally {
      this.#setState(errors === LLM_ERRORS_MAX ? 'llm_failing' : 'idle')
    }
  }

  /** Stops after the current question, whose tokens are spent anyway. */
  stop(): void {
    if (this.state === 'running') this.#setState('stopping')
  }

  #setState(state: Replay['state']) {
    this.state = state
    this.onChange()
  }
}

function kindOf({ llm_error, handoff, step }: TestResult) {
  if (llm_error) return 'failed'
  if (handoff) return 'handed_off'
  return step === 'suggestions' || step === 'fallback' ? 'unsure' : 'answered'
}

const replays = new WeakMap<Site, Map<string, Replay>>()

/** Returns a bot's replay, which lasts until the user signs out or reloads the page. */
export function replayOf(site: Site, bot: Bot): Replay {
  const byBot = replays.get(site) ?? new Map<string, Replay>()
  const replay = byBot.get(bot.name) ?? new Replay(site, bot)
  replays.set(site, byBot.set(bot.name, replay))
  if (bot.llm === null) replay.llmDecides = false
  return replay
}
