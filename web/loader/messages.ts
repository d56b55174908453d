// What the loader and the panel say to each other, over a port that only the two of them have.
import type { BootOptions, Commands, EventName, Events } from '../npm/index.d.ts'

/** The first word, with the port; the panel takes it from the page around it only. Before it comes `EarlyStart`. */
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

/** Commands that the loader does by itself. */
type ForLoader = 'boot' | 'open' | 'close' | 'toggle' | 'hide' | 'show' | 'page'
type ForPanel = Exclude<keyof Commands, ForLoader>

export type ToPanel =
  | ['start', BootOptions]
  | ['view', view: View, isFullScreen: boolean, isRestored?: boolean]
  | ['visit', { url: string; title: string; referrer: string }]
  | ['scroll', percent: number]
  | { [C in ForPanel]: [C, ...Commands[C]] }[ForPanel]

export type ToLoader =
  /** The panel has the port, and wants to know everything. */
  | ['hello']
  | { [E in EventName]: ['event', E, Events[E]] }[EventName]
  | ['close']
  | ['open']
  /** Height of the card, null: none. */
  | ['card', height: number | null]
  | ['look', Look]
  /** The visitor has written. A string replaces the host page's copy of their account, and null deletes it. */
  | ['visitor', account?: string | null]
  /** The panel has handled a logout that an earlier page began. `isUnfinished`: the next page must repeat it. */
  | ['logged out', isUnfinished?: boolean]
  /** The visitor is forgotten: the panel may go. */
  | ['gone', isUnfinished?: boolean]
