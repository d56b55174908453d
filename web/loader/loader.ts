// widget.js: the script that a host page loads. It runs the page's commands, creates the panel's frame and relays
// events. Everything visible is in launcher/, which loads with the frame and shows nothing until the panel responds.
import type { BootOptions, Command, Events, Queue } from '../npm/index.d.ts'
import type { Cause, Launcher, Mount } from './launcher/types.ts'
import { type EarlyStart, HELLO, type Look, type ToLoader, type ToPanel, type View } from './messages.ts'

type QueuedCommand = [string, ...unknown[]]

const RETRY_MS = 3000
const TRIES_MAX = 3
/** Marks the link in an email about missed replies. */
const OPEN_PARAMETER = /([?&])everdesk_chat=open(?:&|$)/

const script = document.currentScript as HTMLScriptElement | null
/** The script's folder, including a proxy's subpath. */
const base = new URL('.', script?.src || location.href)
window.$everdesk ??= []
/** The URL names the site, so that the node can tell browsers which pages may embed it. */
const panelUrl = () => `${base.href}widget/?site=${encodeURIComponent(options?.site ?? '')}`
const queue = window.$everdesk as Queue & QueuedCommand[] & { isHeard?: boolean }
const listeners: [event: string, listener: (detail: unknown) => void][] = []
/** Matches when the panel covers the whole screen. Pages without a viewport tag match by device size. */
const small = matchMedia(
  '(max-width:479px),(max-height:479px),(pointer:coarse) and (max-device-width:479px),(pointer:coarse) and (max-device-height:479px)',
)

let options: BootOptions | undefined
let root: HTMLElement | undefined
let stage: HTMLElement
let frame: HTMLIFrameElement | undefined
let port: MessagePort | undefined
let launcher: Launcher | undefined
let view: View = 'closed'
let cause: Cause
let look: Look
let unread: number
let cardHeight: number
/** The visitor has sent a message, so the widget may use this page's storage. */
let mayStore: boolean
const pendingMessages: ToPanel[] = []
/** Commands that wait for a shutdown to finish; undefined when none is in progress. */
let afterShutdown: QueuedCommand[] | undefined
let lastPageKey = ''
let scrollDepth = 0
let tickTimer: ReturnType<typeof setInterval>
let retryTimer: ReturnType<typeof setTimeout>

const emit = (event: string, detail?: unknown) => {
  // Each listener runs in its own microtask, so that one that throws does not affect the others.
  for (const [name, listener] of listeners) if (name === event) queueMicrotask(() => listener(detail))
}

const postToPanel = (...message: ToPanel) => {
  if (port) port.postMessage(message)
  else pendingMessages.push(message)
}

/**
 * Reads a value, writes it, or deletes it with null.
 * `logout`: the page can unload before the panel has handled `shutdown`, and the next page finishes it.
 * `visitor`: a copy of the visitor's token, because Safari clears a frame's storage when it quits.
 * `open`: the panel is open in this tab.
 */
function stored(name: 'logout' | 'visitor' | 'open', value?: string | null): string | null {
  try {
    const storage = name === 'open' ? sessionStorage : localStorage
    const key = `everdesk.${name} ${panelUrl()}`
    if (value) storage.setItem(key, value)
    else if (value === null) storage.removeItem(key)
    return storage.getItem(key)
  } catch {
    return null
  }
}

function render() {
  if (!options) return
  // The color is the first thing that the panel sends once it has the site's settings.
  const isReady = !!port && 'color' in look
  launcher?.({ ...look, ...options, view, cause, unread, cardHeight, isReady, isSmall: small.matches })
}

function syncView() {
  stored('open', mayStore && view === 'open' ? '1' : null)
  render()
  if (port) postToPanel('view', view, small.matches, cause === 'restored')
}

function show(next: View, by: Cause = 'page') {
  const before = view
  view = next
  cause = by
  if (next === 'open') createFrame()
  syncView()
  if (next !== before && (next === 'open' || before === 'open')) emit(next === 'open' ? next : 'close')
}

/** The title is sent without the unread count, which the launcher puts before it. */
const page = () => ({
  url: location.href,
  title: document.title.replace(/^\(\d+\+?\) /, ''),
  referrer: document.referrer,
})

/** Polls, because single-page apps change the URL without an event. */
function tick() {
  if (!port) return
  const visited = page()
  const pageKey = visited.url + visited.title
  if (pageKey !== lastPageKey) {
    lastPageKey = pageKey
    scrollDepth = 0
    postToPanel('visit', visited)
    render()
  }
  const { scrollTop, scrollHeight, clientHeight } = document.documentElement
  const scrolled = Math.round((100 * scrollTop) / (scrollHeight - clientHeight || 1))
  if (scrolled <= scrollDepth) return
  scrollDepth = scrolled
  postToPanel('scroll', scrollDepth)
}

/** Browsers cache a failed import, so each attempt has its own URL. */
function loadLauncher(iframe: HTMLElement, tries = 0) {
  import(/* @vite-ignore */ `${base.href}widget/launcher.js?${tries}`).then(
    ({ mount }: { mount: Mount }) => {
      if (iframe !== frame) return
      launcher = mount(stage, frame, next => show(next, 'visitor'))
      render()
    },
    () => {
      if (iframe !== frame) return
      if (++tries < TRIES_MAX) setTimeout(loadLauncher, RETRY_MS * tries, iframe, tries)
      else giveUp('unavailable')
    },
  )
}

function createFrame() {
  if (frame || !root) return
  // Detect old browsers by checking for the newest features that the panel needs.
  if (!window.structuredClone || !window.HTMLDialogElement) return giveUp('unsupported_browser')
  let tries = 0
  // The node checks which of these are members of its cluster, and lists them for the panel.
  const url = panelUrl() + (options?.nodes?.length ? `&nodes=${encodeURIComponent(`${options.nodes}`)}` : '')
  const iframe = document.createElement('iframe')
  frame = iframe
  iframe.hidden = true
  iframe.allow = 'clipboard-write; microphone; autoplay; fullscreen'
  iframe.onload = () => {
    const { port1, port2 } = new MessageChannel()
    port = undefined
    port1.onmessage = ({ data }) => {
      tries = 0
      if (!port) connectPanel(port1)
      handleMessage(data)
    }
    const start: EarlyStart = [HELLO, options as BootOptions, !!stored('logout'), stored('visitor')]
    iframe.contentWindow?.postMessage(start, base.origin)
    iframe.contentWindow?.postMessage(HELLO, base.origin, [port2])
    // An error page also fires `load`.
    clearTimeout(retryTimer)
    retryTimer = setTimeout(() => {
      if (port) return
      render()
      if (tries < TRIES_MAX) iframe.src = url
      else giveUp('unavailable')
    }, RETRY_MS * ++tries)
  }
  iframe.src = url
  stage.append(iframe)
  loadLauncher(iframe)
  tickTimer = setInterval(tick, 1000)
}

/** Sends the panel its view and all queued messages. */
function connectPanel(newPort: MessagePort) {
  port = newPort
  syncView()
  lastPageKey = ''
  tick()
  for (const message of pendingMessages.splice(0)) postToPanel(...message)
}

function handleMessage(message: ToLoader) {
  const [kind, detail] = message
  if (kind === 'event') {
    if (detail === 'unread') unread = (message[2] as Events['unread']).count
    emit(detail, message[2])
  } else if (kind === 'look') look = { ...look, ...detail }
  else if (kind === 'card' && view !== 'open') {
    cardHeight = detail ?? 0
    show(detail ? 'card' : 'closed')
  } else if (kind === 'visitor' && !afterShutdown) {
    mayStore = true
    stored(kind, detail)
    syncView()
  } else if (kind === 'logged out' || kind === 'gone') {
    if (!detail) stored('logout', null)
    if (kind === 'gone') remove()
  } else if (kind === 'open' || kind === 'close') show(kind === 'open' ? kind : 'closed', 'visitor')
  render()
}

function removeFrame() {
  clearInterval(tickTimer)
  clearTimeout(retryTimer)
  launcher?.()
  port?.close()
  frame?.remove()
  frame = port = launcher = undefined
  view = 'closed'
}

/** Reports a failed load. The next command that needs the panel retries. An unfinished logout keeps its flag. */
function giveUp(reason: Events['error']['reason']) {
  console.warn(`Everdesk: cannot load ${panelUrl()} (${reason}). Check the site's name and its allowed domains.`)
  removeFrame()
  emit('error', { reason })
  if (afterShutdown) remove()
}

function remove() {
  const commands = afterShutdown
  removeFrame()
  root?.remove()
  root = options = afterShutdown = undefined
  pendingMessages.length = 0
  emit('shutdown')
  commands?.forEach(run)
}

function update(changes: Partial<BootOptions>) {
  // Keep the changes in the options too, in case the panel has to be reloaded.
  Object.assign(options ?? {}, changes)
  render()
  postToPanel('update', changes)
}

/** Removes the parameter, so that a reload or a copied URL does not open the panel. Returns whether it was there. */
function takeOpenParameter(): boolean {
  const url = new URL(location.href)
  if (!OPEN_PARAMETER.test(url.search)) return false
  url.search = url.search.replace(OPEN_PARAMETER, '$1').replace(/[?&]$/, '')
  history.replaceState(history.state, '', url.href)
  return true
}

function boot(bootOptions: BootOptions) {
  if (options) return update(bootOptions)
  options = {
    locale: document.documentElement.lang || navigator.language,
    fingerprint: script?.dataset.fingerprint,
    ...bootOptions,
  }
  look = {}
  unread = 0
  root = document.createElement('div')
  stage = root.attachShadow({ mode: 'open' }).appendChild(document.createElement('div'))
  // Attach outside the body, because some apps replace the body.
  document.documentElement.append(root)
  mayStore = !!stored('open')
  if (takeOpenParameter()) show('open')
  // On a phone the panel would cover the page that the visitor has just opened.
  else if (mayStore && !small.matches) show('open', 'restored')
  const whenIdle = window.requestIdleCallback ?? ((action: () => void) => setTimeout(action, 200))
  whenIdle(createFrame, { timeout: 1000 })
}

function run([name, ...args]: QueuedCommand) {
  if (name === 'on') listeners.push(args as (typeof listeners)[0])
  else if (name === 'off') {
    const at = listeners.findIndex(each => each[0] === args[0] && each[1] === args[1])
    if (at >= 0) listeners.splice(at, 1)
  } else if (afterShutdown) afterShutdown.push([name, ...args])
  else if (name === 'boot') boot(args[0] as BootOptions)
  else if (!options) return
  else if (name === 'open' || name === 'close' || name === 'toggle')
    show(name === 'open' || (name === 'toggle' && view !== 'open') ? 'open' : 'closed')
  else if (name === 'hide' || name === 'show') update({ hidden: name === 'hide' })
  else if (name === 'update') update(args[0] as BootOptions)
  else {
    if (name === 'prefill') show('open')
    if (name === 'shutdown') {
      stored('logout', '1')
      stored('visitor', null)
      afterShutdown = []
      options.hidden = true
      unread = 0
      show('closed')
    }
    if (name === 'page') postToPanel('visit', { ...page(), ...(args[0] as object) })
    else postToPanel(...([name, ...args] as ToPanel))
    createFrame()
  }
}

function start() {
  const early = queue.splice(0)
  queue.push = (...commands: Command[]) => {
    for (const command of commands) run(command as QueuedCommand)
    return 0
  }
  const site = script?.dataset.site
  if (site && !early.some(([name]) => name === 'boot')) run(['boot', { site }])
  queue.push(...(early as unknown as Command[]))
}

// A second snippet on the same page does nothing.
if (!queue.isHeard) {
  queue.isHeard = true
  small.onchange = syncView
  addEventListener('online', createFrame)
  if (document.readyState === 'loading') document.addEventListener('DOMContentLoaded', start)
  else start()
}
