// The teams of conversations that are in none of the loaded lists, such as an offered one.

import type { SiteApi } from '../../api/site-api.ts'
import type { InboxChanges, LineView } from '../../protocol/agent-frames.ts'

const SESSIONS_MAX = 10_000
const RETRY_MS = 4000

export class SessionTeams {
  #api: SiteApi
  #onChange: () => void
  /** An entry is loaded again after `expiresAt`. */
  #teams = new Map<string, { team: string | null; expiresAt: number }>()

  constructor(api: SiteApi, onChange: () => void) {
    this.#api = api
    this.#onChange = onChange
  }

  /** Returns the last known team, and loads it if it is unknown or outdated. */
  get(session: string): string | null {
    const known = this.#teams.get(session)
    if (!known || known.expiresAt <= Date.now()) void this.#load(session, known?.team ?? null)
    return known?.team ?? null
  }

  applyChanges({ lines, moved = [] }: InboxChanges): void {
    if (this.#teams.size > SESSIONS_MAX) this.#teams.clear()
    for (const { session, team } of lines) this.#teams.set(session, { team, expiresAt: Number.POSITIVE_INFINITY })
    for (const session of moved) {
      const known = this.#teams.get(session)
      if (!known) continue
      this.#teams.set(session, { team: known.team, expiresAt: 0 })
      this.#onChange()
    }
  }

  async #load(session: string, team: string | null) {
    const loading = { team, expiresAt: Date.now() + RETRY_MS }
    this.#teams.set(session, loading)
    const path = `inbox/lines?sessions=${session}`
    const line = (await this.#api.get<{ lines: LineView[] }>(path).catch(() => null))?.lines[0]
    if (!line || this.#teams.get(session) !== loading) return
    this.#teams.set(session, { team: line.team, expiresAt: Number.POSITIVE_INFINITY })
    this.#onChange()
  }
}
