// Loads canned replies and macros on demand, and caches them.

import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { CannedView, MacroView, ProfileView } from '../../api/types.ts'
import { ApiError } from '../../protocol/api.ts'
import type { EmailEnvelope } from '../../protocol/frames.ts'

const FRESH_MS = 60_000

export interface ReplyLibrary {
  canned: readonly CannedView[]
  macros: readonly MacroView[]
  /** The agent's display name, for `{{agent.name}}`. */
  displayName: string | null
  /** The name in the widget, for `{{site}}`. */
  siteName?: string | undefined
}

export class Replies {
  cached: ReplyLibrary = { canned: [], macros: [], displayName: null }
  #api: SiteApi
  #site: string
  #loadedAt = 0
  #loading: Promise<ReplyLibrary> | null = null

  constructor(api: SiteApi, site: string) {
    this.#api = api
    this.#site = site
  }

  load(maxAge_ms = FRESH_MS): Promise<ReplyLibrary> {
    if (Date.now() - this.#loadedAt < maxAge_ms) return Promise.resolve(this.cached)
    this.#loading ??= this.#fetch().finally(() => {
      this.#loading = null
    })
    return this.#loading
  }

  async #fetch(): Promise<ReplyLibrary> {
    const [canned, macros, profile, widget] = await Promise.all([
      this.#api.get<SiteResponse<'CannedReplies'>>('canned').catch(() => null),
      this.#api.get<SiteSchema<'Macros'>>('macros').catch(() => null),
      this.#api.get<ProfileView>('me/profile').catch(() => null),
      this.#api
        .get<{ appearance?: { name?: string } }>(`sites/${encodeURIComponent(this.#site)}/widget`)
        .catch(() => null),
    ])
    if (canned && macros) this.#loadedAt = Date.now()
    this.cached = {
      canned: canned?.canned ?? this.cached.canned,
      macros: macros?.macros ?? this.cached.macros,
      displayName: profile ? profile.name : this.cached.displayName,
      siteName: widget ? widget.appearance?.name : this.cached.siteName,
    }
    return this.cached
  }

  /** Creates or replaces a personal reply, and deletes the one that it was renamed from. Rejects with `ApiError`. */
  async save(shortcut: string, text: string, renamedFrom = ''): Promise<void> {
    const saved = await this.#api.write<CannedView>('PUT', cannedPath(shortcut), { text, mine: true })
    this.#setCanned([saved, ...this.#without(saved.shortcut)])
    // The server keeps the stored spelling if only case or accents differ.
    if (renamedFrom && renamedFrom !== saved.shortcut) await this.remove(renamedFrom)
  }

  /** Deletes a personal reply. Rejects with `ApiError`. */
  async remove(shortcut: string): Promise<void> {
    await this.#api.write('DELETE', `${cannedPath(shortcut)}?mine=true`)
    this.#setCanned(this.#without(shortcut))
  }

  #without(shortcut: string) {
    return this.cached.canned.filter(each => !each.mine || each.shortcut !== shortcut)
  }

  #setCanned(canned: readonly CannedView[]) {
    this.cached = { ...this.cached, canned }
  }

  /** Returns the key of the error message, or null if every step ran. It does not resolve over a message after `seen`. */
  runMacro(session: string, { name }: MacroView, seen: number, email?: EmailEnvelope) {
    const body = email && { to: email.to, cc: email.cc, bcc: email.bcc }
    const path = `conversations/${session}/${email ? 'emails/' : ''}macros/${encodeURIComponent(name)}?seen=${seen}`
    return this.#api.writeWithRetry('POST', path, body).then(
      () => null,
      async error => {
        const type = error instanceof ApiError ? (await error.problem()).type : ''
        return type?.endsWith(':transfer-unavailable')
          ? ('transfer.failed' as const)
          : ('composer.macro_failed' as const)
      },
    )
  }
}

const cannedPath = (shortcut: string) => `canned/${encodeURIComponent(shortcut)}`
