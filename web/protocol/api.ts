// HTTP requests with failover between nodes, and the request for a site's public settings.
import type { Challenge } from 'altcha-lib'
import type { Agent, SiteInfo } from './state.ts'

const REQUEST_TIMEOUT_MS = 10_000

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

/** An error response from a node. `status` is 0 if no node responded. */
export class ApiError extends Error {
  readonly status: number
  /** The response, whose body describes the problem. */
  readonly response: Response | undefined
  constructor(status: number, response?: Response) {
    super(`the node answered ${status}`)
    this.status = status
    this.response = response
  }
  /** Empty if the response has no JSON body. */
  async problem(): Promise<ProblemBody> {
    const body = this.response?.clone().json()
    return (await body?.catch(() => null)) ?? {}
  }
  /** Whether the request can be retried later. */
  get isTemporary(): boolean {
    return this.status === 0 || this.status === 429 || this.status >= 500
  }
}

/** The node that responded last. It is tried first, so that a dead node delays only one request. */
export let lastResponder: string | undefined

/** Tries each node in turn until one responds. Rejects with `ApiError`. */
export async function requestAnyNode(
  nodes: readonly string[],
  path: string,
  init: RequestInit = {},
): Promise<Response> {
  let lastError = new ApiError(0)
  for (const base of [...nodes].sort((a, b) => +(b === lastResponder) - +(a === lastResponder))) {
    const controller = new AbortController()
    const timer = setTimeout(() => controller.abort(), REQUEST_TIMEOUT_MS)
    const response = await fetch(`${base}v1/${path}`, { ...init, signal: controller.signal }).catch(() => null)
    clearTimeout(timer)
    // An HTML page comes from a captive portal or a proxy, unless it is a transcript.
    if (!response || (isHtml(response) && !/\btranscript(?!\/)/.test(path))) continue
    lastResponder = base
    if (response.ok) return response
    lastError = new ApiError(response.status, response)
    if (!lastError.isTemporary) break
  }
  throw lastError
}

const isHtml = ({ headers }: Response) => headers.get('Content-Type')?.startsWith('text/html')

/** Resolves a picture's path. Paths are relative to the node's root, which a proxy may serve under a subpath. */
export function resolveUrl(base: string | undefined, path: string | null | undefined): string | null {
  return path ? `${base ?? '/'}${path.replace(/^\//, '')}` : null
}

/** Loads the site's settings for the widget. */
export async function loadSite(
  nodes: readonly string[],
  site: string,
  init: RequestInit = {},
  visitor: () => { page: string } | Promise<{ page: string }> = () => ({ page: '' }),
): Promise<SiteInfo> {
  const path = `sites/${encodeURIComponent(site)}/widget`
  const response = await requestAnyNode(nodes, path, init)
  const settings = await response.json()
  // Only the server knows the bots' conditions. They matter only while no agent is available.
  const isBotPerPage = settings.bot_has_conditions && !settings.available
  if (isBotPerPage) {
    const own = await requestAnyNode(nodes, `${path}?${new URLSearchParams(await visitor())}`, init)
    settings.bot = (await own.json()).bot
  }
  return {
    isLoaded: true,
    isOpen: settings.open !== false,
    opens: settings.opens ?? null,
    appearance: { ...settings.appearance, logo: resolveUrl(lastResponder, settings.appearance?.logo) },
    teams: settings.teams ?? [],
    agents: (settings.agents ?? []).map((agent: Agent) => ({
      ...agent,
      picture: resolveUrl(lastResponder, agent.picture),
    })),
    replyMinutes: settings.reply_minutes ?? null,
    isAvailable: settings.available,
    hasBot: settings.bot,
    isBotPerPage,
    isEncrypted: settings.end_to_end,
    hasTriggers: settings.triggers,
    fileBytesMax: settings.file_bytes_max,
    hasGreetingExperiments: settings.greeting_experiments,
    keepsFacts: settings.keeps_facts,
    canChooseTeam: settings.choose_team,
    emailsReplies: settings.email_replies,
    emailsTranscripts: settings.email_transcripts,
  }
}
