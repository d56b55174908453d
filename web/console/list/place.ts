// The position of the open conversation in the list. The rows up to it stay loaded, and load again after a page reload,
// so that the next conversation is the one below it.
// Invariant: a page that was opened by a link loads no extra rows, because only the tab's own position is restored.

import { entryKey, type ListState, type Lists } from '../desk/lists.ts'
import type { Order, ViewId } from '../desk/views.ts'

const STORAGE_KEY = 'everdesk.console.place'

interface Source {
  readonly state: { activeSession: string | null }
  readonly activeKey: string | null
  readonly lists: Lists
}

interface SavedPlace {
  hash: string
  view: ViewId
  order: Order | undefined
  session: string | null
  count: number
}

export class ListPlace {
  readonly #screen: Source
  #restored: SavedPlace | null = null

  constructor(screen: Source) {
    this.#screen = screen
  }

  /** How many rows must be loaded. It is 0 before the first page, until which the list's order can still change. */
  get keptCount(): number {
    const restoredCount = this.#restoredCount()
    return this.#screen.lists.state.isLoaded ? this.#listedCount || restoredCount : 0
  }

  /** Whether the rows up to the restored place are still loading, so that the next conversation is not known yet. */
  get isLoading(): boolean {
    const count = this.#restoredCount()
    if (count === 0 || this.#listedCount > 0) return false
    const { entries, total, isLoaded, hasFailed } = this.#screen.lists.state
    return !hasFailed && (!isLoaded || entries.length < Math.min(count, total))
  }

  save(hash: string): void {
    const { state, lists } = this.#screen
    const place: SavedPlace = {
      hash,
      view: lists.state.view,
      order: lists.chosenOrder,
      session: state.activeSession,
      count: this.#listedCount || this.#restoredCount(),
    }
    try {
      sessionStorage.setItem(STORAGE_KEY, JSON.stringify(place))
    } catch {}
  }

  /** Restores the order and the place, if this tab was left at the same URL. */
  restore(hash: string): void {
    const place = readPlace()
    if (place?.hash !== hash) return
    this.#screen.lists.chosenOrder = place.order
    this.#restored = place
  }

  /** The number of rows up to the open conversation, or 0 if the loaded pages lack it. */
  get #listedCount(): number {
    const { state, lists, activeKey } = this.#screen
    const { entries, resolved, total, isLoaded } = lists.state
    if (!state.activeSession || !isLoaded) return 0
    const countIn = (rows: ListState['entries']) => rows.findIndex(entry => entryKey(entry) === activeKey) + 1
    const openCount = lists.isBeyondPages(state.activeSession) ? 0 : countIn(entries)
    const resolvedCount = countIn(resolved)
    return openCount || (resolvedCount && total + resolvedCount)
  }

  /** Returns that number as it was before the reload, or 0 once the agent has moved on. */
  #restoredCount(): number {
    const { state, lists } = this.#screen
    const place = this.#restored
    const isSameList = place?.view === lists.state.view && place.order === lists.chosenOrder
    if (!isSameList || place.session !== state.activeSession) this.#restored = null
    return this.#restored?.count ?? 0
  }
}

function readPlace(): SavedPlace | null {
  try {
    return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? 'null')
  } catch {
    return null
  }
}
