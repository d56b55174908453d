// The service worker's handlers. They show a notification for each push, and open its conversation on a click.
import { sanitizeName } from '../../ui/text.ts'

/** The payload that a node sends. See `Payload` in node/sockets/src/notices/delivery.rs. */
export interface PushPayload {
  kind: 'offer' | 'message' | 'mention'
  session: string
  name: string | null
  text: string
}

interface Page {
  url: string
  focus(): Promise<unknown>
  postMessage(message: ClickMessage): void
}

/** The message that a page receives when the agent clicks a notification. */
export interface ClickMessage {
  open: string
}

interface WorkerEvent {
  waitUntil(work: Promise<unknown>): void
}
export interface PushEvent extends WorkerEvent {
  data: { json(): unknown } | null
}
export interface ClickEvent extends WorkerEvent {
  notification: { close(): void; tag: string }
}

/** The part of `ServiceWorkerGlobalScope` that is used here. */
export interface WorkerScope {
  location: { href: string }
  registration: {
    scope: string
    showNotification(title: string, options: NotificationOptions & { renotify: boolean }): Promise<void>
  }
  clients: {
    matchAll(options: { type: 'window'; includeUncontrolled: boolean }): Promise<readonly Page[]>
    openWindow(url: string): Promise<unknown>
  }
  addEventListener(type: 'push', listener: (event: PushEvent) => void): void
  addEventListener(type: 'notificationclick', listener: (event: ClickEvent) => void): void
}

export function registerHandlers(worker: WorkerScope): void {
  // The page that registered the worker passed the translated texts in the query string.
  const texts = new URL(worker.location.href).searchParams
  const t = (word: string, name: string, value: string) =>
    (texts.get(word) ?? `{${name}}`).replace(`{${name}}`, () => value)
  const pages = async () => {
    const all = await worker.clients.matchAll({ type: 'window', includeUncontrolled: true })
    return all.filter(({ url }) => url.startsWith(worker.registration.scope))
  }

  // Every push is shown, even while the console has the focus: Safari unsubscribes after three silent pushes.
  const show = async ({ kind, session, name, text }: PushPayload) => {
    const visitor = sanitizeName(name ?? '') || t('visitor', 'id', session.slice(0, 4).toUpperCase())
    const title = kind === 'message' ? visitor : t(kind, 'name', visitor)
    // Without `renotify`, a notification that replaces one with the same tag makes no sound.
    await worker.registration.showNotification(title, { body: text, tag: session, renotify: true })
  }

  const open = async (session: string) => {
    const [page] = await pages()
    if (!page) return worker.clients.openWindow(`${worker.registration.scope}#mine/${encodeURIComponent(session)}`)
    page.postMessage({ open: session })
    return page.focus()
  }

  worker.addEventListener('push', event => {
    if (event.data) event.waitUntil(show(event.data.json() as PushPayload))
  })
  worker.addEventListener('notificationclick', event => {
    event.notification.close()
    event.waitUntil(open(event.notification.tag))
  })
}
