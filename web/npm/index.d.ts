// The widget's commands and events. The loader and the panel are checked against the same types.

export interface BootOptions {
  /** Your site's name, such as `demo`. */
  site: string
  /** The site's fingerprint for end-to-end encryption. The chat stops if the server's key does not match it. */
  fingerprint?: string
  /** The widget's language, such as `en` or `zh-CN`. Default: the page's language, or else the browser's. */
  locale?: string
  theme?: 'light' | 'dark' | 'auto'
  /** The bubble's color (`#rrggbb`) and side. These and the next three options override the site's settings. */
  color?: string
  corner?: 'left' | 'right'
  /** The bubble's distance from the side and from the bottom of the window, in CSS pixels. Default: 20. */
  offsetX?: number
  offsetY?: number
  /** Text shown next to the bubble's icon. */
  label?: string
  /** Fallback nodes to use if the server is unreachable, such as `https://chat2.example/`. */
  nodes?: string[]
  /** The name or ID of the team that handles the conversation. */
  team?: string
  /** Data about the visitor for agents and routing rules. */
  facts?: Record<string, string>
  /** The visitor's identity, signed by your server. */
  identity?: Identity
  /** Connects visitors who have never written, for triggers and invitations. Default: true if the site has triggers. */
  proactive?: boolean
  /** With `memory`, nothing is stored on the device, and reloading the page starts a new chat. */
  storage?: 'device' | 'memory'
  /** Hides the chat bubble, so that you can use your own button. */
  hidden?: boolean
}

export type Identity = { token: string } | { hmac: { user: string; hash: string } }

/** Commands and their arguments. */
export interface Commands {
  boot: [options: BootOptions]
  /** Verifies the visitor's identity, which makes their conversations available on every device. */
  identify: [identity: Identity]
  /** Changes `facts`, `team`, `locale`, `theme` or the bubble's options. */
  update: [options: Partial<BootOptions>]
  /** Signs the visitor out on this device and removes the widget. */
  shutdown: []
  open: []
  close: []
  toggle: []
  /** Hides or shows the chat bubble. */
  hide: []
  show: []
  /** Sends a message as the visitor. */
  send: [text: string]
  /** Opens the chat with this text in the message box. */
  prefill: [text: string]
  setLocale: [locale: string]
  setTheme: [theme: 'light' | 'dark' | 'auto']
  setTeam: [team: string | null]
  /** Sets a fact that agents can see, such as `track('order', '17')`. */
  track: [name: string, value?: string]
  /** Reports a page view manually. URL changes are detected automatically. */
  page: [page?: { url?: string; title?: string }]
  /** Sets the fact `label`. */
  label: [label: string]
  /** Reports that the visitor reached a goal, such as `purchase`, for your experiments. */
  conversion: [goal?: string]
}

/** Events and their fields. */
export interface Events {
  ready: undefined
  open: undefined
  close: undefined
  /** The `shutdown` command has finished, and the visitor's data is deleted from this device. */
  shutdown: undefined
  'message:sent': { text: string }
  'message:received': { text: string; agent: string | null }
  unread: { count: number }
  'agent:joined': { agent: string; name: string | null }
  'queue:position': { position: number; waitMs: number | null }
  'conversation:started': undefined
  'conversation:ended': undefined
  /** Whether the site is within its business hours, and when it opens next. */
  availability: { isOpen: boolean; opens: number | null }
  rating: { score: number }
  error: {
    reason:
      | 'identity_required'
      | 'no_site'
      | 'encryption'
      | 'identity_refused'
      | 'message_refused'
      | 'unavailable'
      | 'unsupported_browser'
  }
}

export type EventName = keyof Events
export type Listener<E extends EventName> = (detail: Events[E]) => void

export type Command =
  | { [C in keyof Commands]: [C, ...Commands[C]] }[keyof Commands]
  | { [E in EventName]: ['on' | 'off', E, Listener<E>] }[EventName]

/** `window.$everdesk`. You can call `push` before and after the widget has loaded. */
export interface Queue {
  push(...commands: Command[]): unknown
}

/** Loads the widget from your server, such as `https://chat.example/`, and boots it. The script is added only once. */
export function boot(server: string, options: BootOptions): void
/** Runs a command, such as `everdesk('open')`. */
export function everdesk<C extends keyof Commands>(command: C, ...args: Commands[C]): void
/** Subscribes to an event, and returns a function that unsubscribes. */
export function on<E extends EventName>(event: E, listener: Listener<E>): () => void

declare global {
  interface Window {
    $everdesk?: Queue
  }
}
