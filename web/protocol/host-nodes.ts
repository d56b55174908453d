// Lets a host page use fallback nodes that the serving node does not list.
// Invariant: unlisted nodes receive only data stored by pages that specified the same nodes.
import { isListed } from './nodes.ts'
import type { Store } from './store.ts'

/**
 * Returns the store for a chat whose host page specifies `nodes`, and the nodes that the chat may use.
 * A visitor who is already in the shared store keeps their conversations, but cannot use unlisted nodes.
 */
export async function chooseStore(
  site: string,
  nodes: readonly string[],
  open: (name?: string) => Promise<Store>,
): Promise<[Store, readonly string[]]> {
  const named = Array.from(nodes, node => toBaseUrl(String(node)))
  const unlisted = named.filter(node => !isListed(node))
  const shared = await open()
  if (unlisted.length === 0 || (await shared.get(['account', site]).catch(() => true)))
    return [shared, named.filter(isListed)]
  return [await open(`everdesk ${JSON.stringify(unlisted.sort())}`), named]
}

/** Adds a missing scheme and trailing slash. Paths on the widget's own origin stay relative. */
function toBaseUrl(node: string): string {
  const url = /^(https?:\/\/|[./])/i.test(node) ? node : `${location.protocol}//${node}`
  return url.endsWith('/') ? url : `${url}/`
}
