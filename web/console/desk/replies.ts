// Canned replies and macros: asked for when somebody wants one, and kept for a while.

import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { CannedView, MacroView } from '../../api/types.ts'

const FRESH_MS = 60_000

export interface ReplyLibrary {
  canned: readonly CannedView[]
  macros: readonly MacroView[]
}

export class Replies {
  known: ReplyLibrary = { canned: [], macros: [] }
  #api: SiteApi
  #at = 0
  #asking: Promise<ReplyLibrary> | null = null

  constructor(api: SiteApi) {
    this.#api = api
  }

  load(): Promise<ReplyLibrary> {
    if (Date.now() - this.#at < FRESH_MS) return Promise.resolve(this.known)
    this.#asking ??= this.#fetch().finally(() => {
      this.#asking = null
    })
    return this.#asking
  }

  async #fetch(): Promise<ReplyLibrary> {
    const [canned, macros] = await Promise.all([
      this.#api.get<SiteResponse<'CannedReplies'>>('canned').catch(() => null),
      this.#api.get<SiteSchema<'Macros'>>('macros').catch(() => null),
    ])
    if (canned && macros) this.#at = Date.now()
    this.known = { canned: canned?.canned ?? this.known.canned, macros: macros?.macros ?? this.known.macros }
    return this.known
  }

  /** With its variables filled for this visitor; as it is written when no node answers. */
  async expand(session: string, { shortcut, team, text }: CannedView): Promise<string> {
    const path = `conversations/${session}/canned/${encodeURIComponent(shortcut)}${team ? `?team=${team}` : ''}`
    const filled = await this.#api.get<SiteResponse<'Filled'>>(path).catch(() => null)
    return filled?.text ?? text
  }

  /** False: it stopped on the way. */
  runMacro(session: string, { name }: MacroView): Promise<boolean> {
    return this.#api.writeWithRetry('POST', `conversations/${session}/macros/${encodeURIComponent(name)}`).then(
      () => true,
      () => false,
    )
  }
}
