// The messages that the loader and the panel exchange over their private port.
import type { BootOptions, Commands, EventName, Events } from '../npm/index.d.ts'

/**
 * The handshake message, which carries the port and follows `EarlyStart`. The panel accepts it only from its parent.
 */
export const HELLO = 'everdesk'

/** Lets the panel start before it has the port. Loaders that cannot store a visitor omit `storedVisitor`. */
export type EarlyStart = [typeof HELLO, options: BootOptions, hasPendingLogout?: boolean, storedVisitor?: string | null]

/** The site's settings for the bubble, and its texts in the visitor's language. Boot options override them. */
export interface Look extends Pick<BootOptions, 'color' | 'corner' | 'offsetX' | 'offsetY' | 'label'> {
  /** For screen readers: the names of the bubble and of the frame. */
  labels?: readonly [open: string, close: string]
  title?: string
}

export type View = 'closed' | 'card' | 'open'

/** Commands that the loader handles itself. */
type ForLoader = 'boot' | 'open' | 'close' | 'toggle' | 'hide' | 'show' | 'page'
type ForPanel = Exclude<keyof Commands, ForLoader>

export type ToPanel =
  | ['view', view: View, isFullScreen: boolean, isRestored?: boolean]
  | ['visit', { url: string; title: string; referrer: string }]
  | ['scroll', percent: number]
  | { [C in ForPanel]: [C, ...Commands[C]] }[ForPanel]

export type ToLoader =
  /** The panel has received the port and requests the current state. */
  | ['hello']
  | { [E in EventName]: ['event', E, Events[E]] }[EventName]
  | ['close']
  | ['open']
  /** Sets the card's height. Null hides the card. */
  | ['card', height: number | null]
  | ['look', Look]
  /** The visitor has written. A string replaces the host page's copy of their account, and null deletes it. */
  | ['visitor', account?: string | null]
  /** The panel has handled a logout that an earlier page began. `isUnfinished`: the next page must repeat it. */
  | ['logged out', isUnfinished?: boolean]
  /** The logout is complete, so the loader may remove the panel. */
  | ['gone', isUnfinished?: boolean]
