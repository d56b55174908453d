// widget.js: what a page loads. Puts the bubble there, makes the panel when it is wanted or the page has time, and carries
// commands and events between the two. It stores only one thing on the device: that a logout is not finished yet.
import type { BootOptions, Command, Queue } from '../npm/index.d.ts'
import { HELLO, type ToLoader, type ToPanel, type View } from './messages.ts'
import { css } from './style.ts'

type QueuedCommand = [string, ...unknown[]]

const script = document.currentScript as HTMLScriptElement | null
/** Where the script lies, below whatever path a proxy has it. */
const base = new URL('.', script?.src || location.href)
window.$everdesk ??= []
/** With the site's name: the node tells browsers which pages may embed the widget of that site. */
const panelUrl = () => `${base.href}widget/?site=${encodeURIComponent(options?.site ?? '')}`
const RELOAD_MS = 10_000
const queue = window.$everdesk as Queue & QueuedCommand[] & { isHeard?: boolean }
const listeners: [event: string, listener: (detail: unknown) => void][] = []

let options: BootOptions | undefined
let root: HTMLElement | undefined
let button: HTMLButtonElement
let badge: HTMLElement
let frame: HTMLIFrameElement | undefined
let port: MessagePort | undefined
let view: View = 'closed'
let labels: readonly [string, string] = ['Open chat', 'Close chat']
const waiting: ToPanel[] = []
/** Commands that wait for a shutdown to finish; undefined when none is in progress. */
let afterShutdown: QueuedCommand[] | undefined
let seen = ''
let depth = 0
let ticking: ReturnType<typeof setInterval>

const emit = (event: string, detail?: unknown) => {
  // One after the other, so that a listener that fails does not keep the news from the next.
  for (const [name, listener] of listeners) if (name === event) queueMicrotask(() => listener(detail))
}

const postToPanel = (...message: ToPanel) => {
  if (port) port.postMessage(message)
  else waiting.push(message)
}

/** The page can unload before the panel has handled `shutdown`. This flag lets the next page finish the logout. */
function logoutFlag(method: 'getItem' | 'setItem' | 'removeItem') {
  try {
    return !!localStorage[method](`everdesk.logout ${panelUrl()}`, '1')
  } catch {
    return false
  }
}

/** Then the panel covers the whole screen. */
const narrow = matchMedia('(max-width:479px)')
const postView = () => port && postToPanel('view', view, narrow.matches)

function applyAppearance({ color, corner }: { color?: string; corner?: string }) {
  if (!root) return
  const [red, green, blue] = (/^#(..)(..)(..)$/.exec(color ?? '') ?? [])
    .slice(1)
    .map(part => (Number.parseInt(part, 16) / 255) ** 2.2)
  if (color && blue !== undefined) {
    root.style.setProperty('--everdesk-color', color)
    // Black or white, whichever is told apart better.
    root.style.setProperty(
      '--everdesk-ink',
      0.2126 * (red ?? 0) + 0.7152 * (green ?? 0) + 0.0722 * blue > 0.18 ? '#000' : '#fff',
    )
  }
  if (corner) for (const element of [button, frame]) element?.classList.toggle('left', corner === 'left')
}

function labelButton() {
  const isOpen = view === 'open'
  button.ariaLabel = `${labels[isOpen ? 1 : 0]}${badge.textContent && ` (${badge.textContent})`}`
  button.ariaExpanded = String(isOpen)
}

function show(next: View) {
  const before = view
  view = next
  if (next === 'open') createFrame()
  for (const element of [button, frame]) {
    element?.classList.toggle('open', next === 'open')
    element?.classList.toggle('card', next === 'card')
  }
  labelButton()
  postView()
  if (next === before) return
  if (frame && next !== 'card') frame.style.height = ''
  if (next === 'open') {
    frame?.focus()
    emit('open')
  } else if (before === 'open') {
    // Only from the panel: a page that closes the chat may have the focus where it belongs.
    if (document.activeElement === root) button.focus()
    emit('close')
  }
}

const page = () => ({ url: location.href, title: document.title, referrer: document.referrer })

/** Single-page apps change the address without a word, and their own functions stay as they are. */
function tick() {
  if (!port) return
  const now = location.href + document.title
  if (now !== seen) {
    seen = now
    depth = 0
    postToPanel('visit', page())
  }
  const { scrollTop, scrollHeight, clientHeight } = document.documentElement
  const scrolled = Math.round((100 * scrollTop) / (scrollHeight - clientHeight || 1))
  if (scrolled <= depth) return
  depth = scrolled
  postToPanel('scroll', depth)
}

function createFrame() {
  if (frame || !root) return
  frame = document.createElement('iframe')
  frame.title = 'Chat'
  frame.allow = 'clipboard-write'
  frame.className = button.className
  frame.onload = () => {
    const { port1, port2 } = new MessageChannel()
    port = undefined
    port1.onmessage = ({ data }) => {
      if (!port) connectPanel(port1)
      handleMessage(data)
    }
    const panel = frame?.contentWindow
    panel?.postMessage([HELLO, options, logoutFlag('getItem')], base.origin)
    panel?.postMessage(HELLO, base.origin, [port2])
    // What was loaded may have been an error page.
    setTimeout(() => {
      if (frame && !port) frame.src = panelUrl()
    }, RELOAD_MS)
  }
  frame.src = panelUrl()
  root.shadowRoot?.append(frame)
  ticking = setInterval(tick, 1000)
}

/** The panel is there: it hears everything that was said until now. */
function connectPanel(its: MessagePort) {
  port = its
  postToPanel('start', options as BootOptions)
  postView()
  for (const message of waiting.splice(0)) postToPanel(...message)
  seen = ''
  tick()
}

function handleMessage(message: ToLoader) {
  const [kind, detail] = message
  if (kind === 'hello') return
  if (kind === 'event') {
    if (detail === 'unread') {
      const { count } = message[2] as { count: number }
      badge.textContent = count > 9 ? '9+' : count ? String(count) : ''
      labelButton()
    }
    emit(detail, message[2])
  } else if (kind === 'look') {
    labels = detail.labels ?? labels
    applyAppearance({ ...detail, ...options })
    labelButton()
  } else if (kind === 'card') {
    if (view === 'open') return
    if (frame && detail) frame.style.height = `${detail}px`
    show(detail ? 'card' : 'closed')
  } else if (kind === 'logged out') logoutFlag('removeItem')
  else if (kind === 'gone') remove()
  else show(kind === 'open' ? 'open' : 'closed')
}

function remove() {
  const commands = afterShutdown
  logoutFlag('removeItem')
  clearInterval(ticking)
  port?.close()
  root?.remove()
  root = frame = port = options = afterShutdown = undefined
  view = 'closed'
  emit('shutdown')
  commands?.forEach(run)
}

function update(said: Partial<BootOptions>) {
  // For a panel that has to be loaded again, too.
  Object.assign(options ?? {}, said)
  applyAppearance(said)
  postToPanel('update', said)
}

function boot(said: BootOptions) {
  if (options) return update(said)
  options = { locale: document.documentElement.lang || navigator.language, ...said }
  root = document.createElement('div')
  const shadow = root.attachShadow({ mode: 'open' })
  try {
    // Not forbidden by any policy of the page, as a <style> may be.
    const sheet = new CSSStyleSheet()
    sheet.replaceSync(css)
    shadow.adoptedStyleSheets = [sheet]
  } catch {
    shadow.appendChild(document.createElement('style')).textContent = css
  }
  button = document.createElement('button')
  badge = document.createElement('b')
  button.append(document.createElement('i'), badge)
  button.onclick = () => show(view === 'open' ? 'closed' : 'open')
  button.hidden = !!options.hidden
  shadow.append(button)
  // Beside the body: apps that draw their whole body anew leave it alone.
  document.documentElement.append(root)
  applyAppearance(options)
  labelButton()
  const whenIdle = window.requestIdleCallback ?? ((action: () => void) => setTimeout(action, 1000))
  whenIdle(createFrame, { timeout: 5000 })
}

function run([name, ...args]: QueuedCommand) {
  if (name === 'on') listeners.push(args as (typeof listeners)[0])
  else if (name === 'off') {
    const at = listeners.findIndex(each => each[0] === args[0] && each[1] === args[1])
    if (at >= 0) listeners.splice(at, 1)
  } else if (afterShutdown) afterShutdown.push([name, ...args])
  else if (name === 'boot') boot(args[0] as BootOptions)
  else if (!root) return
  else if (name === 'open' || name === 'close') show(name === 'open' ? 'open' : 'closed')
  else if (name === 'toggle') button.click()
  else if (name === 'hide' || name === 'show') button.hidden = name === 'hide'
  else if (name === 'update') update(args[0] as BootOptions)
  else {
    if (name === 'prefill') show('open')
    if (name === 'shutdown') {
      logoutFlag('setItem')
      afterShutdown = []
      show('closed')
      button.hidden = true
    }
    // What is said to the chat needs the panel.
    createFrame()
    if (name === 'page') postToPanel('visit', { ...page(), ...(args[0] as object) })
    else postToPanel(...([name, ...args] as ToPanel))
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

// A second snippet by mistake finds the first one at work.
if (!queue.isHeard) {
  queue.isHeard = true
  narrow.onchange = postView
  if (document.readyState === 'loading') document.addEventListener('DOMContentLoaded', start)
  else start()
}
