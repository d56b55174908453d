import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Chat } from './chat.ts'
import { openChatLink, reloadOnUserChange } from './chat-link.ts'
import { openLogin } from './link-login.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'

let cluster: FakeCluster
let chat: Chat
let closePage = () => {}
let page: EventTarget
let stored: Map<string, string>
/** The tokens that the node accepts. Each is the name of its user. */
let accepted: Set<string>
let revoked: (string | null)[]

beforeEach(() => {
  vi.useFakeTimers()
  cluster = new FakeCluster(seededRandom(1))
  stored = new Map()
  accepted = new Set(['ann', 'bob'])
  revoked = []
  vi.stubGlobal('sessionStorage', {
    getItem: (key: string) => stored.get(key) ?? null,
    setItem: (key: string, value: string) => stored.set(key, value),
    removeItem: (key: string) => stored.delete(key),
  })
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    if (url.endsWith('/logout')) revoked.push(new Headers(init.headers).get('Authorization'))
    const user = JSON.parse(String(init.body ?? '{}')).identity?.token
    if (user === undefined) return cluster.fetch(url, init)
    if (!accepted.has(user)) return Response.json({}, { status: 401 })
    return cluster.fetch(url, { ...init, body: JSON.stringify({ identity: { hmac: { user } } }) })
  })
})

afterEach(() => {
  closePage()
  closePage = () => {}
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

const settle = () => vi.advanceTimersByTimeAsync(30_000)
const textsOf = (user: string) => cluster.users.get(user)?.events.flatMap(({ text }) => text ?? [])

/** Loads a page. Returns a function that loads the same history entry again. */
async function open(hash: string, state: unknown = null): Promise<() => Promise<unknown>> {
  closePage()
  page = new EventTarget()
  const entry = { state, replaceState: (next: unknown): unknown => Object.assign(entry, { state: next }) }
  vi.stubGlobal('history', entry)
  vi.stubGlobal('location', Object.assign(new URL(`http://node/widget/?site=demo${hash}`), { reload: vi.fn() }))
  vi.stubGlobal('document', Object.assign(new EventTarget(), { referrer: '', body: { style: {} } }))
  vi.stubGlobal('addEventListener', page.addEventListener.bind(page))
  vi.stubGlobal('removeEventListener', page.removeEventListener.bind(page))
  chat = new Chat({ ...openChatLink().options, base: 'http://node/', site: 'demo', connect: cluster.connect })
  closePage = () => chat.stop()
  reloadOnUserChange(chat)
  await chat.start()
  await settle()
  return () => open(hash, entry.state)
}

async function writeOffline() {
  chat.stop()
  chat.send('Unsent')
  chat.typing('Draft')
  await settle()
}

async function expectExpired() {
  expect(chat.send('Hello?')).toBeNull()
  await settle()
  expect(chat.state).toMatchObject({ refused: 'link_expired', visitor: null, items: [] })
  expect(cluster.sessions.size, 'no anonymous visitor').toBe(cluster.users.size)
}

test('a reload keeps the user, draft and unsent messages of a used token', async () => {
  const reload = await open('#token=ann')
  await writeOffline()
  expect(textsOf('ann')).toEqual([])
  accepted.clear()
  await reload()
  expect(chat.state.draft).toBe('Draft')
  expect(textsOf('ann')).toEqual(['Unsent'])
})

test.each(['#token=bob', '#token=invalid', '#token=', ''])('the link "%s" ends the previous login', async hash => {
  const back = await open('#token=ann')
  await writeOffline()
  await open(hash)
  expect(chat.state).toMatchObject({ draft: '', items: [] })
  expect(revoked).toEqual([`Bearer ${cluster.users.get('ann')?.token}`])
  expect([...stored.values()].join()).not.toMatch(/Draft|Unsent/)
  await back()
  await expectExpired()
  expect(cluster.received.filter(frame => frame.send)).toEqual([])
})

test.each(['#token=invalid', '#token='])('the link "%s" takes no message', async hash => {
  await open(hash)
  await expectExpired()
})

test('a revoked login expires the link instead of becoming anonymous', async () => {
  const reload = await open('#token=ann')
  await writeOffline()
  for (const session of cluster.sessions.values()) session.token = 'another'
  await reload()
  await expectExpired()
})

test('the chat keeps loading until a node has verified the token', async () => {
  const healthy = fetch
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) =>
    url.endsWith('/visitors') ? Response.json({}, { status: 503 }) : healthy(url, init),
  )
  await open('#token=ann')
  expect(chat.state).toMatchObject({ refused: null, site: { isLoaded: false } })
  vi.stubGlobal('fetch', healthy)
  await settle()
  expect(chat.state).toMatchObject({ visitor: { session: cluster.users.get('ann')?.id }, site: { isLoaded: true } })
})

test('without storage, a link works until it is reloaded', async () => {
  vi.stubGlobal('sessionStorage', null)
  const reload = await open('#token=ann')
  chat.send('Hello')
  await settle()
  expect(textsOf('ann')).toEqual(['Hello'])
  await reload()
  await expectExpired()
})

test('a new token hides the chat and ends the login before the reload', async () => {
  await open('#token=ann')
  location.hash = '#token=bob'
  page.dispatchEvent(new Event('hashchange'))
  chat.send('Too late')
  await settle()
  expect(document.body.style.display).toBe('none')
  expect(location.reload).toHaveBeenCalled()
  expect(textsOf('ann')).toEqual([])
  expect(stored.size).toBe(0)
})

test('a page from the back-forward cache stays hidden and reloads', async () => {
  await open('#token=ann')
  page.dispatchEvent(new Event('pagehide'))
  page.dispatchEvent(Object.assign(new Event('pageshow'), { persisted: true }))
  expect(document.body.style.display).toBe('none')
  expect(location.reload).toHaveBeenCalled()
})

test('conversation keys survive a reload', async () => {
  const keys = [{ secret: new Uint8Array([0, 255]) }]
  await openLogin('ann').write([[['conversation-keys', 'demo'], keys]])
  expect(await openLogin('ann').get(['conversation-keys', 'demo'])).toEqual(keys)
})
