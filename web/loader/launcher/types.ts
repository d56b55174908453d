// The contract between widget.js and launcher.js. Browsers cache widget.js for five minutes, so only add to it.
import type { Look, View } from '../messages.ts'

/** Who last changed the view. `restored`: the panel was open on the previous page. */
export type Cause = 'page' | 'visitor' | 'restored'

export interface LauncherState extends Look {
  /** The panel has answered with the site's settings. */
  isReady: boolean
  view: View
  cause: Cause
  /** An open panel covers the whole screen. */
  isSmall: boolean
  /** The page has hidden the bubble. */
  hidden?: boolean
  unread: number
  cardHeight: number
}

/** Renders a state. Without one, removes the launcher. */
export type Launcher = (state?: LauncherState) => void

/** `stage` is the only child of a shadow root, and contains `frame`. */
export type Mount = (stage: HTMLElement, frame: HTMLIFrameElement, show: (view: View) => void) => Launcher
