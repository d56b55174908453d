import { beforeEach, expect, it, vi } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { loadConsoleTranslator } from '../../ui/console-words.ts'
import {
  type Browser,
  disableNotifications,
  dropSubscription,
  enableNotifications,
  notificationStatus,
  renewSubscription,
} from './browser.ts'
import { type ClickEvent, type PushEvent, type PushPayload, registerHandlers, type WorkerScope } from './handlers.ts'

const SESSION = '0a1b2c3d4e5f60718293a4b5c6d7e8f9'
const t = await loadConsoleTranslator('en')

/** A fake browser with one service worker, and a fake node that stores the subscription. */
class FakeBrowser {
  answer: NotificationPermission = 'granted'
  permission: NotificationPermission = 'default'
  worker = ''
  /** The key of its subscription. */
  key: string | null = null
  stored: unknown = null
  siteKey = 'AQID'
  isEnabled = false

  #subscription() {
    if (this.key === null) return null
    return {
      options: { applicationServerKey: Uint8Array.from(atob(this.key), each => each.charCodeAt(0)).buffer },
      toJSON: () => ({
        endpoint: `https://push.example/${this.key}`,
        expirationTime: null,
        keys: { p256dh: 'p', auth: 'a' },
      }),
      unsubscribe: async () => {
        this.key = null
        return true
      },
    }
  }

  readonly registration = {
    pushManager: {
      getSubscription: async () => this.#subscription(),
      subscribe: async ({ applicationServerKey }: { applicationServerKey: string }) => {
        this.key = applicationServerKey
        return this.#subscription()
      },
    },
  } as unknown as ServiceWorkerRegistration

  readonly browser: Browser = {
    address: 'https://chat.example/desk/console/?lang=en#mine',
    workers: {
      register: async url => {
        this.worker = String(url)
        return this.registration
      },
      getRegistration: async () => (this.worker ? this.registration : undefined),
      ready: Promise.resolve(this.registration),
    },
    permission: () => this.permission,
    requestPermission: async () => {
      this.permission = this.answer
      return this.answer
    },
    isEnabled: () => this.isEnabled,
    setEnabled: isOn => {
      this.isEnabled = isOn
    },
  }

  readonly api = {
    get: async () => ({ key: this.siteKey, on: this.stored !== null }),
    write: async (_method: string, _path: string, body: unknown) => {
      this.stored = body
    },
    writeWithRetry: async () => {
      this.stored = null
    },
  } as unknown as SiteApi
}

let fake: FakeBrowser
beforeEach(() => {
  fake = new FakeBrowser()
})

it('enabling subscribes with the site key, and disabling unsubscribes', async () => {
  const { api, browser } = fake
  expect(await notificationStatus(api, browser)).toBe('off')
  expect(await enableNotifications(api, t, browser)).toBe('on')
  expect(fake.worker).toMatch(/^https:\/\/chat\.example\/desk\/console\/notices\.js\?visitor=/)
  expect(fake.stored).toEqual({ endpoint: 'https://push.example/AQID', keys: { p256dh: 'p', auth: 'a' } })
  expect(await notificationStatus(api, browser)).toBe('on')
  expect(await disableNotifications(api, browser)).toBe('off')
  expect([fake.stored, fake.key]).toEqual([null, null])
})

it('a denied permission or an unsupported browser does not subscribe', async () => {
  fake.answer = 'denied'
  expect(await enableNotifications(fake.api, t, fake.browser)).toBe('blocked')
  expect(await notificationStatus(fake.api, fake.browser)).toBe('blocked')
  expect(await notificationStatus(fake.api, { ...fake.browser, workers: undefined })).toBe('none')
  expect([fake.worker, fake.stored]).toEqual(['', null])
})

it('a new login renews the subscription, even if the site key changed', async () => {
  await renewSubscription(fake.api, t, fake.browser)
  expect(fake.stored).toBeNull()
  await enableNotifications(fake.api, t, fake.browser)
  fake.stored = null
  fake.siteKey = 'BAUG'
  await renewSubscription(fake.api, t, fake.browser)
  expect(fake.stored).toMatchObject({ endpoint: 'https://push.example/BAUG' })
  await disableNotifications(fake.api, fake.browser)
  await renewSubscription(fake.api, t, fake.browser)
  expect(fake.stored).toBeNull()
})

it('a subscription that the browser ended is renewed without a prompt', async () => {
  await enableNotifications(fake.api, t, fake.browser)
  await dropSubscription(fake.browser)
  fake.stored = null
  // Safari's answer to a prompt without a click.
  fake.answer = 'denied'
  await renewSubscription(fake.api, t, fake.browser)
  expect(fake.stored).toMatchObject({ endpoint: 'https://push.example/AQID' })
})

/** Creates the service worker of a console at `/console/`, with these pages open. */
function worker(...pages: { url: string; focused: boolean }[]) {
  const listeners: Record<string, (event: never) => void> = {}
  const open = pages.map(page => ({ ...page, focus: vi.fn(async () => {}), postMessage: vi.fn() }))
  const shown = vi.fn(async () => {})
  const openWindow = vi.fn(async () => {})
  const texts = new URLSearchParams({ visitor: 'Visitor {id}', offer: 'For you: {name}', mention: 'Mentioned: {name}' })
  registerHandlers({
    location: { href: `https://chat.example/console/notices.js?${texts}` },
    registration: { scope: 'https://chat.example/console/', showNotification: shown },
    clients: { matchAll: async () => open, openWindow },
    addEventListener: (type: string, listener: (event: never) => void) => {
      listeners[type] = listener
    },
  } as WorkerScope)
  const dispatch = async (type: string, event: Partial<PushEvent & ClickEvent>) => {
    const work: Promise<unknown>[] = []
    listeners[type]?.({ ...event, waitUntil: (each: Promise<unknown>) => work.push(each) } as never)
    await Promise.all(work)
  }
  return {
    open,
    shown,
    openWindow,
    push: (notice: Partial<PushPayload>) => {
      const json = () => ({ kind: 'message', session: SESSION, name: null, text: 'hello', ...notice })
      return dispatch('push', { data: { json } })
    },
    click: () => dispatch('notificationclick', { notification: { close: () => {}, tag: SESSION } }),
  }
}

it('a notification shows the visitor and the text', async () => {
  const { push, shown } = worker({ url: 'https://chat.example/console/', focused: false })
  await push({})
  await push({ kind: 'offer', name: 'Mei $& \u202eLin' })
  await push({ kind: 'mention', name: 'Mei' })
  const options = { body: 'hello', tag: SESSION, renotify: true }
  expect(shown.mock.calls).toEqual([
    ['Visitor 0A1B', options],
    ['For you: Mei $& Lin', options],
    ['Mentioned: Mei', options],
  ])
})

it('every push is shown, even while the console has the focus', async () => {
  const { push, shown } = worker({ url: 'https://chat.example/console/#mine', focused: true })
  await push({})
  expect(shown).toHaveBeenCalledOnce()
})

it('a click opens the conversation in an existing page or a new one', async () => {
  const { open, click, openWindow } = worker({ url: 'https://chat.example/console/', focused: false })
  await click()
  expect(open[0]?.postMessage).toHaveBeenCalledWith({ open: SESSION })
  expect(open[0]?.focus).toHaveBeenCalledOnce()
  expect(openWindow).not.toHaveBeenCalled()
  const closed = worker()
  await closed.click()
  expect(closed.openWindow).toHaveBeenCalledWith(`https://chat.example/console/#mine/${SESSION}`)
})
