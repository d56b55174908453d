// Keeps the login of a chat link in `sessionStorage`, because the link's token cannot be used again after a reload.
// Invariant: a tab has at most one login, and only a page with the same token reads or writes it.
import { requestAnyNode } from './api.ts'
import type { Account } from './outbox.ts'
import { type Key, memoryStore, type Store } from './store.ts'

const KEY = 'everdesk.link'

interface Login {
  /** The identity token from the link. */
  token: string
  rows: (readonly [Key, unknown])[]
}

export const hasLogin = (token: string) => load()?.token === token

/** Returns the store for this token. Any other login ends. */
export function openLogin(token: string): Store {
  if (!hasLogin(token)) endLogin()
  let rows = load()?.rows ?? []
  save({ token, rows })
  const memory = memoryStore()
  void memory.write(rows)
  return {
    ...memory,
    write(entries) {
      const newest = new Map([...rows, ...entries].map(row => [JSON.stringify(row[0]), row]))
      rows = [...newest.values()].filter(([, value]) => value !== undefined)
      if (hasLogin(token)) save({ token, rows })
      return memory.write(entries)
    },
  }
}

/** Deletes the tab's login with its draft and unsent messages, and revokes it if the node is reachable. */
export function endLogin(): void {
  const login = load()
  if (!login) return
  sessionStorage.removeItem(KEY)
  const account = login.rows.find(([key]) => key[0] === 'account')?.[1] as Account | undefined
  if (!account) return
  const init = { method: 'POST', headers: { Authorization: `Bearer ${account.token}` }, keepalive: true }
  requestAnyNode([new URL('..', location.href).href], 'visitors/logout', init).catch(() => {})
}

// Conversation keys are byte arrays, which JSON lacks.
const encodeBytes = (_: string, value: unknown) => (value instanceof Uint8Array ? { $bytes: [...value] } : value)
const decodeBytes = (_: string, value: { $bytes?: number[] } | null) =>
  value?.$bytes ? new Uint8Array(value.$bytes) : value

function load(): Login | null {
  try {
    return JSON.parse(sessionStorage.getItem(KEY) ?? 'null', decodeBytes)
  } catch {
    return null
  }
}

function save(login: Login) {
  try {
    sessionStorage.setItem(KEY, JSON.stringify(login, encodeBytes))
  } catch {
    // Without storage, the chat works until the page is reloaded.
  }
}
