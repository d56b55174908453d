import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Chat, type MessageItem } from './chat.ts'
import { memoryStore, type Store } from './store.ts'
import { FakeCluster, NO_FAULTS } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'

const SEEDS = Number(process.env.SEEDS ?? 60)
const BAD_WEATHER = { lost: 0.03, refused: 0.1, doubled: 0.2, broken: 0.05 }

let cluster: FakeCluster
let store: Store

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  store = memoryStore()
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

function begin(seed: number) {
  const random = seededRandom(seed)
  cluster = new FakeCluster(random)
  vi.stubGlobal('fetch', cluster.fetch)
  vi.spyOn(Math, 'random').mockImplementation(random)
  return random
}

async function openTab(): Promise<Chat> {
  const chat = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect })
  await chat.start()
  return chat
}

/** Messages of all sessions: a visitor who was made for a tab that closed meanwhile has none. */
const events = () => [...cluster.sessions.values()].flatMap(({ events }) => events)
const texts = () => events().flatMap(({ kind, text }) => (kind === 'message' ? [text] : []))
const messages = (chat: Chat) => chat.state.items.filter((item): item is MessageItem => item.kind === 'message')

test('a visitor is made by the first message, and not before', async () => {
  begin(1)
  const chat = await openTab()
  await vi.advanceTimersByTimeAsync(5000)
  expect(cluster.sessions.size).toBe(0)
  expect(await store.list(['account'])).toEqual([])
  chat.send('Hello')
  expect(messages(chat)).toMatchObject([{ text: 'Hello', delivery: 'sending', seq: null }])
  await vi.advanceTimersByTimeAsync(1000)
  expect(messages(chat)).toMatchObject([{ text: 'Hello', delivery: 'delivered', seq: 1 }])
  expect(texts()).toEqual(['Hello'])
  chat.stop()
})

test.each([
  ['text that is typed while the saved draft loads is kept', 'Typed', 'Typed'],
  ['the saved draft is restored when nothing is typed', '', 'Saved'],
])('%s', async (_, typed, expected) => {
  begin(9)
  await store.write([[['draft', 'demo'], 'Saved']])
  const { get } = store
  const chat = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect })
  vi.spyOn(store, 'get').mockImplementation(async key => {
    const saved = await get(key)
    if (key[0] === 'draft') chat.typing(typed)
    return saved
  })
  await chat.start()
  expect(chat.state.draft).toBe(expected)
  chat.stop()
})

test('two tabs are one visitor, and each has what the other said', async () => {
  begin(2)
  const [first, second] = [await openTab(), await openTab()]
  first.send('from the first')
  await vi.advanceTimersByTimeAsync(1000)
  second.send('from the second')
  await vi.advanceTimersByTimeAsync(3000)
  expect(cluster.sessions.size).toBe(1)
  for (const chat of [first, second]) {
    expect(messages(chat).map(({ text }) => text)).toEqual(['from the first', 'from the second'])
    chat.stop()
  }
})

test('a dead node is left within 3 s when something is awaited', async () => {
  begin(3)
  const chat = await openTab()
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(10_000)
  const [socket] = cluster.sockets
  socket?.break(false)
  chat.send('Are you there?')
  await vi.advanceTimersByTimeAsync(3000)
  expect(cluster.sockets).not.toContain(socket)
  await vi.advanceTimersByTimeAsync(1000)
  expect(texts()).toEqual(['Hello', 'Are you there?'])
  expect(chat.state.connection).toBe('online')
  chat.stop()
})

test('a silent connection is noticed by its pings when nothing is awaited', async () => {
  begin(4)
  const chat = await openTab()
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(10_000)
  const [socket] = cluster.sockets
  socket?.break(false)
  await vi.advanceTimersByTimeAsync(19_000)
  expect(cluster.sockets).not.toContain(socket)
  chat.stop()
})

test('a long talk is loaded page by page, without a gap', async () => {
  begin(5)
  const chat = await openTab()
  chat.send('0')
  await vi.advanceTimersByTimeAsync(1000)
  chat.stop()
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was made')
  const from = { kind: 'agent', id: 'a1' } as const
  for (let i = 1; i < 250; i++) cluster.append(session, { kind: 'message', from, text: String(i) })
  cluster.append(session, { kind: 'closed', by: { kind: 'system' } })
  const again = await openTab()
  await vi.advanceTimersByTimeAsync(1000)
  expect(again.state.hasEarlier).toBe(true)
  expect(messages(again)).toHaveLength(99)
  for (const hasEarlier of [true, false]) {
    void again.loadEarlier()
    await vi.advanceTimersByTimeAsync(500)
    expect(again.state.hasEarlier).toBe(hasEarlier)
  }
  expect(messages(again).map(({ text }) => text)).toEqual(texts())
  again.stop()
})

test('a logged-out visitor is a new one with the next message', async () => {
  begin(6)
  const chat = await openTab()
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(1000)
  void chat.logout()
  await vi.advanceTimersByTimeAsync(1000)
  expect(chat.state).toMatchObject({ items: [], visitor: null, connection: 'idle' })
  for (const kept of ['account', 'unsent', 'draft', 'about', 'visit', 'begun'])
    expect(await store.list([kept]), kept).toEqual([])
  chat.send('Somebody else')
  await vi.advanceTimersByTimeAsync(1000)
  expect(cluster.sessions.size).toBe(2)
  expect(messages(chat)).toMatchObject([{ text: 'Somebody else', delivery: 'delivered' }])
  chat.stop()
})

test('a visitor who proves who they are has one session, and what was sent before stays where it was sent', async () => {
  begin(8)
  const chat = await openTab()
  const ada = { hmac: { user: 'ada', hash: '00' } }
  chat.send('Before')
  await vi.advanceTimersByTimeAsync(1000)
  cluster.isReachable = false
  chat.send('Meanwhile')
  void chat.identify(ada)
  await vi.advanceTimersByTimeAsync(5000)
  cluster.isReachable = true
  await vi.advanceTimersByTimeAsync(10_000)
  chat.send('After')
  await vi.advanceTimersByTimeAsync(2000)
  const [before, own] = [...cluster.sessions.values()].map(({ events }) => events.map(({ text }) => text))
  expect([before, own]).toEqual([['Before', 'Meanwhile'], ['After']])
  expect(messages(chat).map(({ text }) => text)).toEqual(['After'])
  // The next page says the same again: that costs no request.
  chat.stop()
  const again = await openTab()
  await again.identify(ada)
  await vi.advanceTimersByTimeAsync(1000)
  expect(messages(again).map(({ text }) => text)).toEqual(['After'])
  expect(cluster.sessions.size).toBe(2)
  again.stop()
})

test.each([
  [{}, 'https://shop.example/cart'],
  [{ page: 'checkout' }, 'checkout'],
])('the fact page arrives before the opening message, with facts %o', async (facts, expected) => {
  begin(10)
  const chat = await openTab()
  chat.about(facts)
  for (const path of ['tents', 'cart', 'help']) {
    chat.visit({ url: `https://shop.example/${path}`, title: path })
    if (path !== 'tents') chat.send('Hello')
    await vi.advanceTimersByTimeAsync(1000)
  }
  const sent = cluster.received.flatMap(({ about, send }) => about?.facts?.page ?? send?.text ?? [])
  expect(sent).toEqual([expected, 'Hello', 'Hello'])
  chat.stop()
})

describe('facts that are set while identify is pending', () => {
  const identityOf = (user: string) => ({ hmac: { user, hash: '00' } })
  const settle = () => vi.advanceTimersByTimeAsync(5000)
  /** Every `email` fact that the user's session received, without repeats. */
  const emailsOf = (user: string) => {
    const frames = cluster.received.filter(({ about }) => about && about.session === cluster.users.get(user)?.id)
    return [...new Set(frames.flatMap(({ about }) => about?.facts?.email ?? []))]
  }

  async function openAsAnn(): Promise<Chat> {
    begin(11)
    const chat = await openTab()
    void chat.identify(identityOf('ann'))
    chat.about({ email: 'ann@shop.example' })
    await settle()
    return chat
  }

  /** Makes HTTP requests slower than the socket, which keeps working. */
  function delayRequests(status?: number) {
    vi.stubGlobal('fetch', async (url: string, init?: RequestInit) => {
      await new Promise(resolve => setTimeout(resolve, 1000))
      return status && init?.method === 'POST' ? Response.json({}, { status }) : cluster.fetch(url, init)
    })
  }

  test('reach only the new user', async () => {
    const chat = await openAsAnn()
    delayRequests()
    void chat.identify(identityOf('bob'))
    chat.about({ email: 'bob@shop.example' })
    await settle()
    expect([emailsOf('ann'), emailsOf('bob')]).toEqual([['ann@shop.example'], ['bob@shop.example']])
    chat.stop()
  })

  test('reach only the new user when they are boot options', async () => {
    ;(await openAsAnn()).stop()
    delayRequests()
    const chat = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect })
    chat.about({ email: 'bob@shop.example' })
    const started = chat.start()
    void chat.identify(identityOf('bob'))
    await started
    await settle()
    expect([emailsOf('ann'), emailsOf('bob')]).toEqual([['ann@shop.example'], ['bob@shop.example']])
    chat.stop()
  })

  test('stay with their own user when two calls overlap', async () => {
    const chat = await openAsAnn()
    delayRequests()
    for (const user of ['bob', 'cat']) {
      void chat.identify(identityOf(user))
      chat.about({ email: `${user}@shop.example` })
    }
    await settle()
    expect(['ann', 'bob', 'cat'].map(emailsOf)).toEqual([
      ['ann@shop.example'],
      ['bob@shop.example'],
      ['cat@shop.example'],
    ])
    chat.stop()
  })

  test('are discarded if the identity is rejected', async () => {
    const chat = await openAsAnn()
    delayRequests(401)
    const rejected = expect(chat.identify(identityOf('bob'))).rejects.toThrow('401')
    chat.about({ email: 'bob@shop.example' })
    await settle()
    await rejected
    chat.stop()
    const nextPage = await openTab()
    await settle()
    expect(emailsOf('ann')).toEqual(['ann@shop.example'])
    nextPage.stop()
  })

  test.each([
    ['reach only the new user', undefined],
    ['are discarded if the identity is rejected', 401],
  ])('page views and the team also %s', async (_, status) => {
    const chat = await openAsAnn()
    delayRequests(status)
    chat.identify(identityOf('bob')).catch(() => {})
    chat.visit({ url: 'https://shop.example/bob', title: 'Bob' })
    chat.setTeam('t3')
    await settle()
    if (status) chat.visit({ url: 'https://shop.example/ann', title: 'Ann' })
    await settle()
    const receivedBy = (user: string) => {
      const frames = cluster.received.filter(
        ({ about, visit }) => (about ?? visit) && (about ?? visit)?.session === cluster.users.get(user)?.id,
      )
      return [
        ...new Set(frames.flatMap(({ about, visit }) => about?.team ?? visit?.trail.map(page => page.title) ?? [])),
      ]
    }
    expect(['ann', 'bob'].map(receivedBy)).toEqual(status ? [['Ann'], []] : [[], ['t3', 'Bob']])
    chat.stop()
  })

  test('are sent if the user is the same', async () => {
    const chat = await openAsAnn()
    void chat.identify(identityOf('ann'))
    chat.about({ email: 'ann@work.example' })
    await settle()
    expect(emailsOf('ann')).toEqual(['ann@shop.example', 'ann@work.example'])
    chat.stop()
  })
})

test('the host page keeps only an anonymous visitor that was created on it', async () => {
  begin(12)
  const open = async (device: Store, saved: string | null) => {
    const backup = {
      saved,
      save(account: string | null | undefined) {
        if (account !== undefined) backup.saved = account
      },
    }
    const chat = new Chat({ base: 'http://node/', site: 'demo', store: device, connect: cluster.connect, backup })
    await chat.start()
    chat.send('Hello')
    await vi.advanceTimersByTimeAsync(1000)
    return { chat, backup }
  }
  const first = await open(store, null)
  const otherPage = await open(store, null)
  const afterQuit = await open(memoryStore(), first.backup.saved)
  const damaged = await open(memoryStore(), '{"token":7')
  expect(otherPage.backup.saved).toBeNull()
  expect(afterQuit.chat.state.visitor).toEqual(first.chat.state.visitor)
  expect(cluster.sessions.size).toBe(2)
  void afterQuit.chat.identify({ hmac: { user: 'ann', hash: '00' } })
  void damaged.chat.logout()
  await vi.advanceTimersByTimeAsync(1000)
  expect([afterQuit.backup.saved, damaged.backup.saved]).toEqual([null, null])
  for (const { chat } of [first, otherPage, afterQuit, damaged]) chat.stop()
})

test('a page may call a team by its name before the site has said which teams it has', async () => {
  begin(10)
  const chat = await openTab()
  chat.setTeam('nobody knows')
  chat.setTeam(' sales')
  await vi.advanceTimersByTimeAsync(1000)
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(1000)
  expect(chat.state.conversation?.team).toBe('t3')
  chat.stop()
})

test('a conversation has the team that was chosen when it began, until it is given back', async () => {
  begin(9)
  const chat = await openTab()
  chat.setTeam('t1')
  chat.send('Hello')
  chat.setTeam('t2')
  await vi.advanceTimersByTimeAsync(1000)
  expect(chat.state.conversation?.team).toBe('t1')
  chat.send('Anybody there?')
  chat.stop()
  const again = await openTab()
  await vi.advanceTimersByTimeAsync(1000)
  expect(again.state.conversation?.team).toBe('t1')
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was made')
  cluster.append(session, { kind: 'queued', by: { kind: 'agent', id: 'a1' } })
  await vi.advanceTimersByTimeAsync(1000)
  expect(again.state.conversation?.team).toBeNull()
  cluster.append(session, { kind: 'closed', by: { kind: 'system' } })
  await vi.advanceTimersByTimeAsync(1000)
  again.send('Me again')
  await vi.advanceTimersByTimeAsync(1000)
  expect(again.state.conversation?.team).toBe('t2')
  again.stop()
})

test('what a node refuses for good is shown as failed, and what follows it still arrives', async () => {
  begin(7)
  const chat = await openTab()
  cluster.refuses = 'casino'
  for (const text of ['one', 'a casino', 'two']) chat.send(text)
  await vi.advanceTimersByTimeAsync(3000)
  expect(texts()).toEqual(['one', 'two'])
  const failed = messages(chat).find(({ delivery }) => delivery === 'failed')
  expect(failed).toMatchObject({ text: 'a casino', failure: 'refused' })
  cluster.refuses = ''
  chat.retry(failed?.key ?? '')
  await vi.advanceTimersByTimeAsync(1000)
  expect(texts()).toEqual(['one', 'two', 'a casino'])
  chat.stop()
})

describe('whatever the network does', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`nothing is lost, doubled or out of order (seed ${seed})`, async () => {
      const random = begin(seed)
      cluster.faults = BAD_WEATHER
      let chat = await openTab()
      const sent: string[] = []
      for (let step = 0; step < 40; step++) {
        const dice = random()
        if (dice < 0.6) sent.push(String(sent.length)) && chat.send(String(sent.length - 1))
        else if (dice < 0.7 && chat.state.visitor) {
          const session = cluster.sessions.get(chat.state.visitor.session)
          if (session)
            cluster.append(session, { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: `reply ${step}` })
        } else if (dice < 0.75) {
          chat.stop()
          chat = await openTab()
        } else if (dice < 0.8) cluster.isReachable = !cluster.isReachable
        await vi.advanceTimersByTimeAsync(random() * 1500)
      }
      cluster.faults = NO_FAULTS
      cluster.isReachable = true
      await vi.advanceTimersByTimeAsync(60_000)
      const said = texts().filter(text => !text?.startsWith('reply'))
      expect(said).toEqual(sent)
      expect(messages(chat).map(({ text }) => text)).toEqual(texts())
      expect(messages(chat).filter(({ delivery }) => delivery === 'sending' || delivery === 'failed')).toEqual([])
      expect(await store.list(['unsent'])).toEqual([])
      chat.stop()
    })
  }

  // Without Web Locks, as here, a page that opens takes the unsent messages of living ones for left behind.
  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`two tabs send everything once (seed ${seed})`, async () => {
      const random = begin(seed)
      const first = await openTab()
      first.send('0:0')
      await vi.advanceTimersByTimeAsync(1000)
      cluster.faults = BAD_WEATHER
      const tabs = [first, await openTab()]
      const sent = ['0:0']
      for (let step = 0; step < 30; step++) {
        const at = random() < 0.5 ? 0 : 1
        if (random() < 0.8) {
          sent.push(`${at}:${step}`)
          tabs[at]?.send(`${at}:${step}`)
        } else {
          tabs[at]?.stop()
          tabs[at] = await openTab()
        }
        await vi.advanceTimersByTimeAsync(random() * 800)
      }
      cluster.faults = NO_FAULTS
      await vi.advanceTimersByTimeAsync(60_000)
      expect(texts().sort()).toEqual(sent.sort())
      for (const chat of tabs) expect(messages(chat).map(({ text }) => text)).toEqual(texts())
      expect(await store.list(['unsent'])).toEqual([])
      for (const chat of tabs) chat.stop()
    })
  }
})
