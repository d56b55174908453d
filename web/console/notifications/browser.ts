// Manages this browser's push subscription, which delivers notifications while the console is closed.
// The subscription belongs to the login.
import { loadAccount } from '../../api/account.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { ConsoleTranslator } from '../../ui/console-words.ts'
import { readPreference, writePreference } from '../preferences.ts'

/** `none`: the browser does not support push notifications, or the page was not loaded over HTTPS. */
export type NotificationStatus = 'on' | 'off' | 'blocked' | 'none'

/** The browser APIs that this module uses, so that tests can replace them. */
export interface Browser {
  /** The URL of the console's page. */
  address: string
  workers: Pick<ServiceWorkerContainer, 'register' | 'getRegistration' | 'ready'> | undefined
  permission(): NotificationPermission
  requestPermission(): Promise<NotificationPermission>
  /** Whether the signed-in agent turned notifications on here. This outlasts the subscription. */
  isEnabled(): boolean
  setEnabled(isOn: boolean): void
}

const enabledKey = () => `everdesk.console.push.${loadAccount()?.site}/${loadAccount()?.agent}`

export const currentBrowser = (): Browser => ({
  address: location.href,
  workers: 'PushManager' in globalThis && 'Notification' in globalThis ? navigator.serviceWorker : undefined,
  permission: () => Notification.permission,
  requestPermission: () => Notification.requestPermission(),
  isEnabled: () => readPreference(enabledKey()) === 'on',
  setEnabled: isOn => writePreference(enabledKey(), isOn ? 'on' : 'off'),
})

type PushView = SiteResponse<'PushView'>

/** The worker gets its translated texts from its URL, so it uses the language of the page that registered it last. */
function workerUrl(address: string, t: ConsoleTranslator): string {
  const url = new URL('notices.js', address)
  url.search = new URLSearchParams({
    visitor: t('inbox.visitor', { id: '{id}' }),
    offer: t('offer.title', { name: '{name}' }),
    mention: t('notifications.mention', { name: '{name}' }),
  }).toString()
  return url.href
}

const base64url = (bytes: ArrayBuffer) =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '')

async function subscriptionOf({ address, workers }: Browser): Promise<PushSubscription | null> {
  const registration = await workers?.getRegistration(new URL('.', address).href)
  return (await registration?.pushManager.getSubscription()) ?? null
}

/** Returns whether this browser gets notifications for this login. Rejects with `ApiError`. */
export async function notificationStatus(api: SiteApi, browser = currentBrowser()): Promise<NotificationStatus> {
  if (!browser.workers) return 'none'
  if (browser.permission() === 'denied') return 'blocked'
  if (!(await subscriptionOf(browser))) return 'off'
  return (await api.get<PushView>('me/push')).on ? 'on' : 'off'
}

/** Requests the permission and subscribes. Rejects if the push service or the node refuses. */
export async function enableNotifications(
  api: SiteApi,
  t: ConsoleTranslator,
  browser = currentBrowser(),
): Promise<NotificationStatus> {
  if (!browser.workers) return 'none'
  // Without a click, Safari answers "denied" even if the permission was granted before.
  const permission = browser.permission() === 'default' ? await browser.requestPermission() : browser.permission()
  if (permission !== 'granted') return permission === 'denied' ? 'blocked' : 'off'
  await browser.workers.register(workerUrl(browser.address, t))
  const { pushManager } = await browser.workers.ready
  const { key } = await api.get<PushView>('me/push')
  let subscription = await pushManager.getSubscription()
  const known = subscription?.options.applicationServerKey
  // A browser can be subscribed with only one key at a time.
  if (subscription && (!known || base64url(known) !== key)) {
    await subscription.unsubscribe()
    subscription = null
  }
  subscription ??= await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key })
  const { endpoint, keys } = subscription.toJSON()
  await api.write('PUT', 'me/push', { endpoint, keys })
  browser.setEnabled(true)
  return 'on'
}

/**
 * Subscribes again, because the login, the site's key or the language may have changed, or the browser may have ended
 * the subscription.
 */
export async function renewSubscription(api: SiteApi, t: ConsoleTranslator, browser = currentBrowser()): Promise<void> {
  if (!browser.workers || browser.permission() !== 'granted') return
  if (browser.isEnabled() || (await subscriptionOf(browser))) await enableNotifications(api, t, browser)
}

/**
 * Shows a notification through the service worker, so that it is merged with a push for the same session. Returns false
 * if there is no worker.
 */
export async function showViaWorker(
  title: string,
  options: NotificationOptions,
  browser = currentBrowser(),
): Promise<boolean> {
  const registration = await browser.workers?.getRegistration(new URL('.', browser.address).href)
  await registration?.showNotification(title, options)
  return registration !== undefined
}

/** Unsubscribes the browser. The node deletes its copy of the subscription when the login ends. */
export async function dropSubscription(browser = currentBrowser()): Promise<void> {
  await (await subscriptionOf(browser))?.unsubscribe()
}

export async function disableNotifications(api: SiteApi, browser = currentBrowser()): Promise<NotificationStatus> {
  await api.writeWithRetry('DELETE', 'me/push')
  browser.setEnabled(false)
  await dropSubscription(browser)
  return 'off'
}
