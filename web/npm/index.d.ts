// What a page can say to the chat, and hear from it. The loader and the panel are checked against the same types.

export interface BootOptions {
  /** The site's name, e.g. `demo`. */
  site: string
  /** The visitor's language, e.g. `en` or `zh-CN`. The page's `lang`, or the browser's, if left out. */
  locale?: string
  theme?: 'light' | 'dark' | 'auto'
  /** `#rrggbb`, and the corner, before the site's own settings are known. */
  color?: string
  corner?: 'left' | 'right'
  /** Other nodes to go on with when this one does not answer, e.g. `https://chat2.example/`. */
  nodes?: string[]
  /** The team that answers, by its name or id. */
  team?: string
  /** What is known of the visitor, for whoever answers. */
  facts?: Record<string, string>
  /** Proves who the visitor is: made by the site's own server. */
  identity?: Identity
  /** Lets triggers and invitations reach visitors who have not written yet. Nothing is stored on their device for it. */
  proactive?: boolean
  /** `memory`: nothing is stored on the device at all; a reload begins anew. */
  storage?: 'device' | 'memory'
  /** Begins without the bubble: for pages with a button of their own. */
  hidden?: boolean
}

export type Identity = { token: string } | { hmac: { user: string; hash: string } }

/** Commands and what they take. */
export interface Commands {
  boot: [options: BootOptions]
  /** Proves who the visitor is; their earlier conversations are there then, on every device. */
  identify: [identity: Identity]
  /** Changes what `boot` said: `facts`, `team`, `locale`, `theme`, `color`, `corner`. */
  update: [options: Partial<BootOptions>]
  /** Forgets the visitor on this device and takes the chat off the page: for logging out. */
  shutdown: []
  open: []
  close: []
  toggle: []
  /** Takes the bubble off the page, and puts it back. */
  hide: []
  show: []
  /** Sends a message as the visitor. */
  send: [text: string]
  /** Writes into the composer and opens the chat. */
  prefill: [text: string]
  setLocale: [locale: string]
  setTheme: [theme: 'light' | 'dark' | 'auto']
  setTeam: [team: string | null]
  /** Notes what the visitor did, as a fact for whoever answers: `track('order', '17')`. */
  track: [name: string, value?: string]
  /** Tells that the visitor sees another page. Single-page apps need not: changes of the address are noticed. */
  page: [page?: { url?: string; title?: string }]
  /** Adds a label to the visitor's facts, as `label`. */
  label: [label: string]
}

/** Events and what comes with them. */
export interface Events {
  ready: undefined
  open: undefined
  close: undefined
  /** The `shutdown` command has finished: this device has forgotten the visitor. */
  shutdown: undefined
  'message:sent': { text: string }
  'message:received': { text: string; agent: string | null }
  unread: { count: number }
  'agent:joined': { agent: string; name: string | null }
  'queue:position': { position: number; waitMs: number | null }
  'conversation:started': undefined
  'conversation:ended': undefined
  /** Whether the site is open by its hours, and when it opens. */
  availability: { isOpen: boolean; opens: number | null }
  rating: { score: number }
  error: { reason: 'identity_required' | 'no_site' | 'identity_refused' | 'message_refused' }
}

export type EventName = keyof Events
export type Listener<E extends EventName> = (detail: Events[E]) => void

export type Command =
  | { [C in keyof Commands]: [C, ...Commands[C]] }[keyof Commands]
  | { [E in EventName]: ['on' | 'off', E, Listener<E>] }[EventName]

/** `window.$everdesk`: an array until the loader is there, and good for `push` always. */
export interface Queue {
  push(...commands: Command[]): unknown
}

/** Puts the loader of this server (`https://chat.example/`) on the page, once, and boots. */
export function boot(server: string, options: BootOptions): void
/** Says a command: `everdesk('open')`. */
export function everdesk<C extends keyof Commands>(command: C, ...args: Commands[C]): void
/** Listens; returns how to stop. */
export function on<E extends EventName>(event: E, listener: Listener<E>): () => void

declare global {
  interface Window {
    $everdesk?: Queue
  }
}
