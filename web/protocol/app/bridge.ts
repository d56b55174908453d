// The channel between the chat page and the app whose web view shows it. docs/guides/apps.md describes the messages.
// Invariant: commands come only from the app. A `message` event on the window, which any page can cause, is not one.
import type { Events } from '../../npm/index.d.ts'

export interface AppEvents extends Events {
  'identity:requested': undefined
  link: { url: string }
}

export type Emit = <E extends keyof AppEvents>(event: E, detail?: AppEvents[E]) => void
export type AppCommand = readonly [name: string, ...args: unknown[]]

interface Native {
  postMessage(json: string): void
  /** Only an object from Android's `addWebMessageListener` has this. */
  addEventListener?(type: 'message', listener: (event: { data: string }) => void): void
}

interface WebViewGlobals {
  webkit?: { messageHandlers?: { everdesk?: Native } }
  everdesk?: Native
  ReactNativeWebView?: Native
  $everdesk?: unknown
}

const globals = globalThis as WebViewGlobals
const findNative = () => globals.webkit?.messageHandlers?.everdesk ?? globals.everdesk ?? globals.ReactNativeWebView

export const hasBridge = () => findNative() !== undefined

/** Sends a string, because Android and React Native accept nothing else. */
export const emit: Emit = (event, detail) => findNative()?.postMessage(JSON.stringify({ event, detail }))

/** Receives the commands that the app pushes to `$everdesk`, including earlier ones, or posts as JSON. */
export function receiveCommands(run: (command: AppCommand) => void): void {
  const push = (...commands: unknown[]) => {
    for (const command of commands) {
      if (Array.isArray(command) && typeof command[0] === 'string') run(command as unknown as AppCommand)
      else console.warn('Everdesk: a command must be an array that starts with its name.')
    }
  }
  const early = Array.isArray(globals.$everdesk) ? globals.$everdesk : []
  globals.$everdesk = { push }
  findNative()?.addEventListener?.('message', ({ data }) => push(JSON.parse(data)))
  push(...early)
}
