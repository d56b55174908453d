// The console's URLs: `#VIEW`, `#VIEW/SESSION`, `#VIEW/SESSION/SEQ`, `#customers`, `#customers/SESSION` and `#team`.
import { isView, type ViewId } from './desk/views.ts'

/** A full-width page, shown in place of the list and the conversation. */
export type Page = 'customers' | 'team'

export interface Route {
  place: ViewId | Page
  /** The open conversation, or the open customer. */
  session: string | null
  /** The message to scroll to. */
  seq: number | null
}

/** Session IDs become part of API paths, so a link must not contain anything else. */
const SESSION = /^[\w-]{1,64}$/
const SEQ = /^[1-9]\d{0,14}$/

export const isPage = (place: string): place is Page => place === 'customers' || place === 'team'

/** Invalid parts are ignored. */
export function parseRoute(hash: string): Route {
  const [first = '', second = '', third = ''] = hash.replace(/^#/, '').split('/')
  const place = decodePlace(first)
  const session = place !== 'team' && SESSION.test(second) ? second : null
  return { place, session, seq: session && !isPage(place) && SEQ.test(third) ? Number(third) : null }
}

export function formatRoute({ place, session, seq }: Route): string {
  const readable = encodeURIComponent(place).replace(/%(3A|3D|26)/g, decodeURIComponent)
  return `#${[readable, session, seq].filter(Boolean).join('/')}`
}

function decodePlace(text: string): Route['place'] {
  try {
    const place = decodeURIComponent(text)
    return isPage(place) || isView(place) ? place : 'mine'
  } catch {
    return 'mine'
  }
}
