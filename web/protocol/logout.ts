// Removes a visitor from this device. Every step can be repeated, so a later page can finish an interrupted logout.
import { requestAnyNode } from './api.ts'
import { storedFileKeys } from './draft-files.ts'
import { type Account, keyOf, type OutboxEntry } from './outbox.ts'
import type { Store } from './store.ts'

/** The keys that the device stores for each site, apart from unsent messages and files. */
const STORED_KEYS = ['account', 'earlier', 'about', 'visit', 'begun', 'draft', 'forms', 'conversation-keys']

/**
 * Deletes the visitor's stored data, and revokes the stored token and `token`. `revoked` resolves when the node has
 * responded or cannot be reached.
 */
export async function clearVisitor(
  store: Store,
  nodes: readonly string[],
  site: string,
  token?: string,
): Promise<{ revoked: Promise<unknown> }> {
  const account = await store.get<Account>(['account', site]).catch(() => undefined)
  const unsent = await store.list<OutboxEntry>(['unsent', site]).catch(() => [])
  const files = await storedFileKeys(store, site)
  // The requests start before the token is deleted, and outlive the page.
  const requests = [...new Set([token, account?.token])].map(
    each =>
      each &&
      requestAnyNode(nodes, 'visitors/logout', {
        method: 'POST',
        headers: { Authorization: `Bearer ${each}` },
        keepalive: true,
      }),
  )
  const revoked = Promise.allSettled(requests)
  const keys = [...STORED_KEYS.map(name => [name, site]), ...unsent.map(entry => keyOf(site, entry)), ...files]
  await store.write(keys.map(key => [key, undefined])).catch(() => {})
  return { revoked }
}
