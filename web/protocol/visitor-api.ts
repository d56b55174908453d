// The visitor's HTTP requests: identity, experiments, suggestions, articles and transcripts.
import { ApiError, lastResponder, requestAnyNode } from './api.ts'
import type { Account } from './outbox.ts'
import type { Article, Identity, SuggestionEntry, Translations } from './state.ts'

const post = (body: unknown, token?: string): RequestInit => ({
  method: 'POST',
  headers: { 'Content-Type': 'application/json', ...(token && { Authorization: `Bearer ${token}` }) },
  body: JSON.stringify(body),
})

export interface MailStatus {
  can_email: boolean
  /** The address to which replies go, if the visitor may know it. */
  email?: string | null
  /** Release 0.5.0 omits it. */
  can_change_email?: boolean
}

export class VisitorApi {
  #nodes: readonly string[]
  #site: string

  constructor(nodes: readonly string[], site: string) {
    this.#nodes = nodes
    this.#site = site
  }

  /** Creates a visitor, or finds the identified one. The session of `previousToken` is merged in. */
  async createOrIdentify(identity?: Identity, previousToken?: string): Promise<Account & { isMerged: boolean }> {
    const body = identity ? { identity, was: previousToken } : {}
    const path = `sites/${encodeURIComponent(this.#site)}/visitors`
    const response = await requestAnyNode(this.#nodes, path, post(body)).catch(async error => {
      const altcha = await solveChallengeOf(error)
      if (!altcha) throw error
      return requestAnyNode(this.#nodes, path, post({ ...body, altcha }))
    })
    const { visitor, session, token, merged } = await response.json()
    return { visitor, session, token, isMerged: merged === true }
  }

  /** Enrolls the visitor in the site's experiments, and returns their variant's greeting. */
  async enroll(token: string): Promise<Translations> {
    return (await (await requestAnyNode(this.#nodes, 'visitors/experiments', post({}, token))).json()).greeting
  }

  /** Records a conversion. The request continues if the visitor leaves the page. */
  async convert(token: string, goal?: string): Promise<void> {
    await requestAnyNode(this.#nodes, 'visitors/conversions', { ...post({ goal }, token), keepalive: true })
  }

  async suggestionEntries(): Promise<SuggestionEntry[]> {
    const response = await requestAnyNode(this.#nodes, `sites/${encodeURIComponent(this.#site)}/suggestions`)
    return (await response.json()).entries
  }

  async articles(query: string): Promise<Article[]> {
    const path = `sites/${encodeURIComponent(this.#site)}/articles?${new URLSearchParams({ q: query })}`
    const { articles } = await (await requestAnyNode(this.#nodes, path)).json()
    return articles.map((article: Article) => ({ ...article, base: lastResponder }))
  }

  async transcript(token: string, format: 'html' | 'json'): Promise<Blob> {
    // The stored time zone can be that of another device.
    const zone = Intl.DateTimeFormat().resolvedOptions().timeZone
    const path = `visitors/transcript?${new URLSearchParams({ format, zone })}`
    return (await requestAnyNode(this.#nodes, path, { headers: { Authorization: `Bearer ${token}` } })).blob()
  }

  async mailStatus(token: string): Promise<MailStatus> {
    const headers = { Authorization: `Bearer ${token}` }
    return (await requestAnyNode(this.#nodes, 'visitors/transcript/status', { headers })).json()
  }

  mailTranscript(token: string): Promise<'sent' | 'no_address' | 'later'> {
    return requestAnyNode(this.#nodes, 'visitors/transcript/mail', post({}, token)).then(
      () => 'sent' as const,
      error => (error.isTemporary ? 'later' : 'no_address'),
    )
  }
}

/** Null if there is no challenge or it cannot be solved here, as on plain HTTP pages, which lack `crypto.subtle`. */
async function solveChallengeOf(error: unknown) {
  const challenge = error instanceof ApiError && (await error.problem()).challenge
  if (!challenge || !crypto.subtle) return null
  return import('./challenge.ts').then(({ solve }) => solve(challenge)).catch(() => null)
}
