// The console's URLs: `#VIEW`, `#VIEW/SESSION`, `#VIEW/SESSION/SEQ`, `#customers`, `#customers/SESSION`, `#team` and
// `#filtered-emails`.
import { isView, type ViewId } from './desk/views.ts'

/** A full-width page, shown in place of the list and the conversation. */
export type Page = 'customers' | 'team' | 'filtered-emails'

export interface Route {
  destination: ViewId | Page
  /** The open conversation, or the open customer. */
  session: string | null
  /** The message to scroll to. */
  seq: number | null
}

/** Session IDs become part of API paths, so a link must not contain anything else. */
const SESSION = /^[\w-]{1,64}$/
const SEQ = /^[1-9]\d{0,14}$/

export const isPage = (destination: string): destination is Page =>
  destination === 'customers' || destination === 'team' || destination === 'filtered-emails'

/** Invalid parts are ignored. */
export function parseRoute(hash: string): Route {
  const [first = '', second = '', third = ''] = hash.replace(/^#/, '').split('/')
  const destination = decodeDestination(first)
  const session = (destination === 'customers' || !isPage(destination)) && SESSION.test(second) ? second : null
  return { destination, session, seq: session && !isPage(destination) && SEQ.test(third) ? Number(third) : null }
}

export function formatRoute({ destination, session, seq }: Route): string {
  const readable = encodeURIComponent(destination).replace(/%(3A|3D|26)/g, decodeURIComponent)
  return `#${[readable, session, seq].filter(Boolean).join('/')}`
}

function decodeDestination(text: string): Route['destination'] {
  try {
    const destination = decodeURIComponent(text)
    return isPage(destination) || isView(destination) ? destination : 'mine'
  } catch {
    return 'mine'
  }
}
