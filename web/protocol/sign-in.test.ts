// Tests a visitor who signs in, on one device or several.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Chat } from './chat.ts'
import { placeHistories } from './merged-history.ts'
import { memoryStore } from './store.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'

const ADA = { hmac: { user: 'ada', hash: '00' } }
const AGENT = { kind: 'agent', id: 'a1' } as const
/** The revocation of the anonymous token arrives after the sign-in's response, or before it. */
const RESPONSE_DELAYS_MS = [0, 500]

let cluster: FakeCluster
let chats: Chat[]

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  cluster = new FakeCluster(seededRandom(1))
  cluster.mergeDelayMs = 0
  chats = []
  vi.stubGlobal('fetch', cluster.fetch)
})

afterEach(() => {
  for (const chat of chats) chat.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

const settle = () => vi.advanceTimersByTimeAsync(3000)
const texts = ({ state }: Chat) => state.items.flatMap(item => (item.kind === 'message' ? [item.text] : []))

async function openPage(store = memoryStore()): Promise<Chat> {
  const chat = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect })
  chats.push(chat)
  await chat.start()
  return chat
}

function sessionOf({ state }: Chat) {
  const session = cluster.sessions.get(state.visitor?.session ?? '')
  if (!session) throw new Error('the chat has no session')
  return session
}

async function ask(chat: Chat, text: string) {
  chat.send(text)
  await settle()
}

async function signIn(chat: Chat) {
  void chat.identify(ADA)
  await settle()
}

/** The facts of each request that the chat's session has received. */
const factsSent = (chat: Chat) =>
  cluster.received.flatMap(({ about }) => (about?.session === sessionOf(chat).id ? [about.facts] : []))

test.each(RESPONSE_DELAYS_MS)('a typed address does not reach the user who signs in (%i ms)', async delayMs => {
  cluster.mergeDelayMs = delayMs
  const chat = await openPage()
  chat.about({ plan: 'pro' })
  chat.about({ email: 'mia@example.org' }, true)
  await ask(chat, 'Hello')
  await signIn(chat)
  expect(factsSent(chat)).toEqual([{ plan: 'pro' }])
  expect(chat.state.email).toBeUndefined()
})

test("an earlier page's facts reach the user who signs in, but not its address or answers", async () => {
  const store = memoryStore()
  const first = await openPage(store)
  first.about({ email: 'mia@example.org', cart: '2' })
  first.about({ name: 'Mia' }, true)
  await ask(first, 'Hello')
  first.stop()
  const chat = await openPage(store)
  await signIn(chat)
  expect(factsSent(chat)).toEqual([{ cart: '2' }])
})

test.each([
  [0, 1],
  [500, 1],
  [500, 300],
])('facts and a message reach the user during a sign-in (%i ms, sent after %i ms)', async (delayMs, sentMs) => {
  cluster.mergeDelayMs = delayMs
  const chat = await openPage()
  await ask(chat, 'Hello')
  void chat.identify(ADA)
  chat.about({ email: 'ada@example.org' })
  await vi.advanceTimersByTimeAsync(sentMs)
  await ask(chat, 'It is me')
  expect(factsSent(chat)[0]).toEqual({ email: 'ada@example.org' })
  expect(sessionOf(chat).events.map(({ text }) => text)).toEqual([undefined, 'It is me'])
  expect(texts(chat)).toEqual(['Hello', 'It is me'])
  expect(cluster.sessions.size).toBe(2)
})

test('every device shows the messages from before a sign-in after the older conversations', async () => {
  const phone = await openPage()
  await signIn(phone)
  await ask(phone, 'Last week')
  cluster.append(sessionOf(phone), { kind: 'closed', by: AGENT })
  cluster.append(sessionOf(phone), { kind: 'rated', score: 1 })
  await settle()
  const laptop = await openPage()
  await ask(laptop, 'Today')
  cluster.append(sessionOf(laptop), { kind: 'message', from: AGENT, text: 'On its way' })
  await settle()
  await signIn(laptop)
  cluster.append(sessionOf(laptop), { kind: 'assigned', agent: 'a1' })
  await settle()
  for (const chat of [laptop, phone]) {
    expect(texts(chat)).toEqual(['Last week', 'Today', 'On its way'])
    expect(chat.state.conversations).toMatchObject([
      { state: 'ended', lastText: 'Last week', rating: { score: 1 } },
      { state: 'open', lastText: 'On its way', rating: null },
    ])
  }
  cluster.append(sessionOf(laptop), { kind: 'closed', by: AGENT })
  await settle()
  laptop.rate(5)
  await settle()
  expect(cluster.received.flatMap(({ send }) => send?.rate ?? [])).toEqual([{ conversation: 2, score: 5 }])
})

test.each([
  [false, ['Monday', 'Today'], 1],
  [true, ['Today', 'Monday'], 2],
])("the user's open conversation stays in one piece (earlier chat closed: %s)", async (isClosed, order, count) => {
  const phone = await openPage()
  await signIn(phone)
  await ask(phone, 'Monday')
  const laptop = await openPage()
  await ask(laptop, 'Today')
  if (isClosed) cluster.append(sessionOf(laptop), { kind: 'closed', by: AGENT })
  await settle()
  await signIn(laptop)
  expect([texts(laptop), laptop.state.conversations.length]).toEqual([order, count])
  expect(laptop.state.conversation).toMatchObject({ state: 'waiting', lastText: order[1] })
})

test('a message that overtakes the merge follows the earlier ones', () => {
  const earlier = [{ session: 'old', seq: 1, ts: 10, kind: 'message' }]
  const message = { session: 'own', seq: 1, ts: 20, kind: 'message' }
  const merge = { session: 'own', seq: 2, ts: 30, kind: 'merged', earlier: 'old' }
  expect(placeHistories([message, merge], [{ events: earlier, theirRead: 0 }])).toMatchObject([{ at: 0 }])
})

test('chats that the API closed just before their sign-ins stay separate and closed', async () => {
  for (const text of ['Voucher?', 'In green?']) {
    const laptop = await openPage()
    await ask(laptop, text)
    cluster.append(sessionOf(laptop), { kind: 'closed', by: { kind: 'system' } })
    await signIn(laptop)
  }
  const phone = await openPage()
  await signIn(phone)
  expect(phone.state.conversations).toMatchObject([
    { state: 'ended', lastText: 'Voucher?' },
    { state: 'ended', lastText: 'In green?' },
  ])
})

test.each([
  ['Bo', ['a1', 'a2', 'a1', 'a1']],
  [null, ['a1', 'a1']],
])(
  'an agent is announced again only after an end and a message, or another name, such as %s',
  async (name, announced) => {
    const agents = [{ agent: 'a2', name, picture: null }]
    vi.stubGlobal('fetch', async (url: string, init: RequestInit) =>
      String(url).includes('/widget') ? Response.json({ agents }) : cluster.fetch(url, init),
    )
    const chat = await openPage()
    await ask(chat, 'Hello')
    const append = (kind: string, agent?: string) => cluster.append(sessionOf(chat), { kind, agent })
    append('assigned', 'a1')
    for (const agent of ['a1', 'a2', 'a1']) {
      append('queued')
      append('assigned', agent)
    }
    append('closed')
    // Nobody has written since the end.
    append('reopened')
    append('assigned', 'a1')
    append('closed')
    append('reopened')
    await ask(chat, 'Hello again')
    append('assigned', 'a1')
    await settle()
    const joined = chat.state.items.flatMap(item => (item.kind === 'joined' ? [item.agent.agent] : []))
    expect(joined).toEqual(announced)
  },
)

test('a chat that a timeout closed before the sign-in stays closed', async () => {
  const chat = await openPage()
  await ask(chat, 'Hello')
  cluster.append(sessionOf(chat), { kind: 'assigned', agent: 'a1' })
  cluster.append(sessionOf(chat), { kind: 'closed', by: { kind: 'system' } })
  await vi.advanceTimersByTimeAsync(60_000)
  await signIn(chat)
  expect(chat.state).toMatchObject({ conversation: { state: 'ended' }, canRate: false })
})

test.each(RESPONSE_DELAYS_MS)("another tab follows a sign-in, with the user's facts (%i ms)", async delayMs => {
  cluster.mergeDelayMs = delayMs
  const store = memoryStore()
  const other = await openPage(store)
  other.about({ email: 'mia@example.org' }, true)
  await ask(other, 'Hello')
  const chat = await openPage(store)
  chat.about({ plan: 'pro' })
  await signIn(chat)
  await ask(other, 'It is me')
  expect([texts(chat), texts(other)]).toEqual(Array(2).fill(['Hello', 'It is me']))
  expect(sessionOf(other).facts).toEqual({ plan: 'pro' })
  expect(other.state.isIdentified).toBe(true)
})

/** Opens a page of Ada's, on the device with this store. */
async function openAsAda(store = memoryStore()): Promise<Chat> {
  const chat = await openPage(store)
  await signIn(chat)
  return chat
}

test('a device learns a corrected or deleted address, and does not restore its own', async () => {
  const store = memoryStore()
  const laptop = await openAsAda(store)
  laptop.about({ email: 'ada@exmple.org' }, true)
  await ask(laptop, 'Hello')
  laptop.stop()
  const phone = await openAsAda()
  expect(phone.state.email).toBe('ada@exmple.org')
  for (const email of ['ada@example.org', '']) {
    phone.about({ email }, true)
    await settle()
    const nextPage = await openAsAda(store)
    expect([sessionOf(phone).facts.email, nextPage.state.email]).toEqual([email, email || undefined])
    nextPage.stop()
  }
})

test("a page's empty value deletes a fact, but not the visitor's contact details", async () => {
  const laptop = await openAsAda()
  laptop.about({ name: 'Ada', email: 'ada@example.org', cart: '2' })
  await ask(laptop, 'Hello')
  const phone = await openAsAda()
  phone.about({ name: '', email: '', cart: '' })
  await settle()
  expect(sessionOf(phone).facts).toEqual({ name: 'Ada', email: 'ada@example.org', cart: '' })
})

test('a conversation starts with the team, page and language of the device that writes', async () => {
  const [laptop, phone] = [await openAsAda(), await openAsAda()]
  laptop.visit({ url: 'https://shop.example/tents', title: 'Tents' })
  laptop.setTeam('t3')
  laptop.about({ language: 'de' })
  await ask(laptop, 'First')
  cluster.append(sessionOf(laptop), { kind: 'closed', by: AGENT })
  phone.about({ language: 'fr', page: 'https://shop.example/help' })
  await settle()
  await ask(laptop, 'Second')
  const last = cluster.received.flatMap(({ about }) => about ?? []).at(-1)
  expect(last).toMatchObject({ team: 't3', facts: { language: 'de', page: 'https://shop.example/tents' } })
})

test('an address that a cleared browser learns does not reach the user who signs in', async () => {
  const first = await openPage()
  first.about({ email: 'mia@example.org' }, true)
  await ask(first, 'Hello')
  first.stop()
  const cleared = memoryStore()
  await cleared.write([[['account', 'demo'], { ...first.state.visitor, token: sessionOf(first).token }]])
  const chat = await openPage(cleared)
  await settle()
  expect(chat.state.email).toBe('mia@example.org')
  await signIn(chat)
  expect([sessionOf(chat).facts, chat.state.email]).toEqual([{}, undefined])
})

test('all facts are sent while a node may still replace them', async () => {
  cluster.keepsFacts = false
  const chat = await openAsAda()
  chat.about({ email: 'ada@example.org' }, true)
  await ask(chat, 'Hello')
  chat.about({ plan: 'pro' })
  await settle()
  expect(sessionOf(chat).facts).toEqual({ email: 'ada@example.org', plan: 'pro' })
})

test("page data does not replace a form's address, and is the user's after a sign-in", async () => {
  const store = memoryStore()
  const first = await openPage(store)
  await settle()
  first.about({ email: 'typed@example.org' }, true)
  await ask(first, 'Hello')
  first.stop()
  const chat = await openPage(store)
  chat.about({ email: 'page@example.org' })
  await settle()
  expect([sessionOf(chat).facts.email, chat.state.email]).toEqual(Array(2).fill('typed@example.org'))
  await signIn(chat)
  expect([sessionOf(chat).facts.email, chat.state.email]).toEqual(Array(2).fill('page@example.org'))
})

test('an address that the site has signed is shown, and cannot be changed', async () => {
  const chat = await openAsAda()
  sessionOf(chat).signedEmail = 'ada@shop.example'
  chat.about({ email: 'typed@example.org' }, true)
  await ask(chat, 'Hello')
  expect(chat.state).toMatchObject({ email: 'ada@shop.example', isEmailLocked: true })
})

/** Writes anonymously on a new device, and signs in. */
async function askAndSignIn(text: string, isAnswered: boolean, store = memoryStore()) {
  const chat = await openPage(store)
  await ask(chat, text)
  const anonymous = sessionOf(chat)
  if (isAnswered) cluster.append(anonymous, { kind: 'closed', by: AGENT })
  await settle()
  await signIn(chat)
  return { chat, anonymous }
}

test('every linked chat is shown on each device, and an ended one does not split an open one', async () => {
  const devices = [
    await askAndSignIn('First', true),
    await askAndSignIn('Open', false),
    await askAndSignIn('Third', true),
  ]
  for (const chat of [...devices.map(({ chat }) => chat), await openAsAda()]) {
    expect(texts(chat)).toEqual(['First', 'Third', 'Open'])
    expect(chat.state.conversations.map(({ state }) => state)).toEqual(['ended', 'ended', 'waiting'])
    expect(new Set(chat.state.items.map(({ key }) => key)).size).toBe(chat.state.items.length)
  }
})

test('paging back finds a linked chat, with all of its pages', async () => {
  const laptop = await openPage()
  await ask(laptop, 'Voucher?')
  const fill = (text: string) => {
    for (let n = 0; n < 120; n++) cluster.append(sessionOf(laptop), { kind: 'message', from: AGENT, text })
    cluster.append(sessionOf(laptop), { kind: 'closed', by: AGENT })
    return settle()
  }
  await fill('Anonymous')
  await signIn(laptop)
  await fill('Signed in')
  const phone = await openAsAda()
  expect(texts(phone)).not.toContain('Anonymous')
  void phone.loadEarlier()
  await settle()
  expect(texts(phone)).toEqual(['Voucher?', ...Array(120).fill('Anonymous'), ...Array(120).fill('Signed in')])
})

test('an unlinked chat disappears from every device, and the others stay', async () => {
  const store = memoryStore()
  await askAndSignIn('Mine', true)
  const { chat, anonymous } = await askAndSignIn('Not mine', true, store)
  chat.stop()
  anonymous.mergedInto = undefined
  for (const page of [await openAsAda(store), await openAsAda()]) {
    expect([texts(page), page.state.refused, page.state.connection]).toEqual([['Mine'], null, 'online'])
  }
  expect(await store.get(['earlier', 'demo'])).toBeUndefined()
})

const BOB = { hmac: { user: 'bob', hash: '00' } }
const refuse = async (chat: Chat) => {
  const rejected = expect(chat.identify({ hmac: { user: 'bob', hash: 'expired' } })).rejects.toThrow('401')
  await settle()
  await rejected
}
const storedTexts = () => [...cluster.sessions.values()].map(({ events }) => events.flatMap(({ text }) => text ?? []))

test.each(['same', 'next'])("a refused token on the %s page shows nothing of the previous user's", async page => {
  const store = memoryStore()
  let chat = await openAsAda(store)
  chat.about({ email: 'ada@example.org' }, true)
  await ask(chat, 'Private')
  chat.typing('A private draft')
  await settle()
  if (page === 'next') {
    chat.stop()
    chat = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect })
    chats.push(chat)
    void chat.start()
  }
  const refusal = refuse(chat)
  const shown: string[] = []
  chat.subscribe(({ items, email }) => shown.push(JSON.stringify([items, email])))
  chat.about({ plan: 'pro' })
  chat.send('While it is verified')
  await refusal
  expect(chat.state).toMatchObject({ refused: 'identity_refused', visitor: null, items: [], draft: '' })
  expect(chat.send('After the refusal')).toBeNull()
  expect(shown.join()).not.toMatch(/Private|ada@/)
  const guestPage = await openPage(store)
  await settle()
  expect(guestPage.state).toMatchObject({ visitor: null, items: [], draft: '', email: undefined })

  void chat.identify(BOB)
  await settle()
  expect(chat.state.items).toMatchObject([{ text: 'While it is verified', delivery: 'failed' }])
  await ask(chat, 'It is Bob')
  expect(storedTexts()).toEqual([['Private'], ['It is Bob']])
  expect(sessionOf(chat).facts).toEqual({ plan: 'pro' })
})

test("while another user is verified, each user's messages stay their own", async () => {
  const chat = await openAsAda()
  cluster.isReachable = false
  chat.send('From Ada')
  void chat.identify(BOB)
  await ask(chat, 'From Bob')
  expect(texts(chat)).toEqual(['From Bob'])
  cluster.isReachable = true
  await vi.advanceTimersByTimeAsync(10_000)
  expect([storedTexts(), texts(chat)]).toEqual([[['From Ada'], ['From Bob']], ['From Bob']])
})

test('a refused token hides an anonymous chat, which a valid one still merges', async () => {
  const chat = await openPage()
  await ask(chat, 'Hello')
  const anonymous = sessionOf(chat)
  chat.onLive = vi.fn()
  await refuse(chat)
  cluster.append(anonymous, { kind: 'message', from: AGENT, text: 'On its way' })
  await settle()
  expect(chat.state).toMatchObject({ refused: 'identity_refused', items: [], unread: 0 })
  expect(chat.onLive).not.toHaveBeenCalled()
  void chat.identify(BOB)
  await settle()
  expect([chat.state.refused, texts(chat)]).toEqual([null, ['Hello', 'On its way']])
})

// The revocation arrives within 65 ms, so it falls into each of the writes that follow the response.
test.each([0, 10, 15, 20, 30, 40, 60, 80])('a sign-in survives its revocation if each write takes %i ms', async ms => {
  const store = memoryStore()
  const chat = await openPage({
    ...store,
    write: entries => new Promise(resolve => setTimeout(resolve, ms)).then(() => store.write(entries)),
  })
  await ask(chat, 'Before')
  void chat.identify(ADA)
  await settle()
  expect(chat.state.isIdentified).toBe(true)
  await ask(chat, 'After')
  expect(texts(chat)).toEqual(['Before', 'After'])
})
