// What is asked over HTTP: what the site is like.
import type { Challenge } from 'altcha-lib'
import type { Agent, SiteInfo } from './state.ts'

const ANSWER_WITHIN_MS = 10_000

export const UNKNOWN_SITE: SiteInfo = {
  isLoaded: false,
  isOpen: true,
  opens: null,
  appearance: {},
  teams: [],
  agents: [],
  replyMinutes: null,
}

/** The fields of an error response that pages read. */
export interface ProblemBody {
  type?: string
  detail?: string
  retry_after_ms?: number
  error?: { code?: string; retry_after_ms?: number }
  challenge?: Challenge
  /** Lets an agent continue a sign-in with a second factor. */
  ticket?: string
}

export const retryAfterMs = (problem: ProblemBody) => problem.retry_after_ms ?? problem.error?.retry_after_ms

/** A node's refusal; `status` 0: no node answered. */
export class ApiError extends Error {
  readonly status: number
  /** With the problem in its body. */
  readonly answer: Response | undefined
  constructor(status: number, answer?: Response) {
    super(`the node answered ${status}`)
    this.status = status
    this.answer = answer
  }
  /** Empty if the response has no JSON body. */
  async problem(): Promise<ProblemBody> {
    const body = this.answer?.clone().json()
    return (await body?.catch(() => null)) ?? {}
  }
  /** The same may be asked again later. */
  get isTemporary(): boolean {
    return this.status === 0 || this.status === 429 || this.status >= 500
  }
}

/** The node that answered last is asked first: to wait for a dead one once is enough. */
let alive: string | undefined

/** Asks each node in turn until one answers; rejects with `ApiError`. */
export async function requestAnyNode(
  nodes: readonly string[],
  path: string,
  init: RequestInit = {},
): Promise<Response> {
  let refused = new ApiError(0)
  for (const base of [...nodes].sort((a, b) => +(b === alive) - +(a === alive))) {
    const ending = new AbortController()
    const timer = setTimeout(() => ending.abort(), ANSWER_WITHIN_MS)
    const answer = await fetch(`${base}v1/${path}`, { ...init, signal: ending.signal }).catch(() => null)
    clearTimeout(timer)
    // Captive portals and proxies answer in a node's stead, with a page.
    if (!answer || (isPage(answer) && !/\btranscript(?!\/)/.test(path))) continue
    alive = base
    if (answer.ok) return answer
    refused = new ApiError(answer.status, answer)
    if (!refused.isTemporary) break
  }
  throw refused
}

const isPage = ({ headers }: Response) => headers.get('Content-Type')?.startsWith('text/html')

/** Nodes name pictures from the top of their own paths, which a proxy may have below a path of its own. */
export function resolveUrl(base: string | undefined, path: string | null | undefined): string | null {
  return path ? `${base ?? '/'}${path.replace(/^\//, '')}` : null
}

/** Nodes of before the appearance tell only whether the site is open. */
export async function loadSite(nodes: readonly string[], site: string, init: RequestInit = {}): Promise<SiteInfo> {
  const path = `sites/${encodeURIComponent(site)}`
  const answer = await requestAnyNode(nodes, `${path}/widget`, init).catch(error => {
    if (error.status === 404) return requestAnyNode(nodes, path)
    throw error
  })
  const told = await answer.json()
  return {
    isLoaded: true,
    isOpen: told.open !== false,
    opens: told.opens ?? null,
    appearance: { ...told.appearance, logo: resolveUrl(alive, told.appearance?.logo) },
    teams: told.teams ?? [],
    agents: (told.agents ?? []).map((agent: Agent) => ({ ...agent, picture: resolveUrl(alive, agent.picture) })),
    replyMinutes: told.reply_minutes ?? null,
    isAvailable: told.available,
    hasBot: told.bot,
    isEncrypted: told.end_to_end,
    hasTriggers: told.triggers,
    hasGreetingExperiments: told.greeting_experiments,
    canChooseTeam: told.choose_team,
    emailsReplies: told.email_replies,
    emailsTranscripts: told.email_transcripts,
  }
}
