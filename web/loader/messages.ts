// What the loader and the panel say to each other, over a port that only the two of them have.
import type { BootOptions, Commands, EventName, Events } from '../npm/index.d.ts'

/** The first word, with the port; the panel takes it from the page around it only. Before it comes `EarlyStart`. */
export const HELLO = 'everdesk'

/** What `start` says, too, so that the panel can begin before it has asked. */
export type EarlyStart = [typeof HELLO, options: BootOptions, hasPendingLogout?: boolean]

export type View = 'closed' | 'card' | 'open'

/** Commands that the loader does by itself. */
type ForLoader = 'boot' | 'open' | 'close' | 'toggle' | 'hide' | 'show' | 'page'
type ForPanel = Exclude<keyof Commands, ForLoader>

export type ToPanel =
  | ['start', BootOptions]
  | ['view', view: View, isFullScreen: boolean]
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
  /** How the site wants the bubble, and what it is called in the visitor's language. */
  | ['look', { color?: string; corner?: 'left' | 'right'; labels?: readonly [open: string, close: string] }]
  /** The panel has finished a logout that an earlier page began. */
  | ['logged out']
  /** The visitor is forgotten: the panel may go. */
  | ['gone']
