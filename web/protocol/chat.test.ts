import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Chat, type MessageItem } from './chat.ts'
import { memoryStore, type Store } from './store.ts'
import { FakeCluster, NO_FAULTS } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'

const SEEDS = Number(process.env.SEEDS ?? 60)
const NETWORK_FAULTS = { lost: 0.03, refused: 0.1, doubled: 0.2, broken: 0.05 }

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

function setup(seed: number) {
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

/** The events of all sessions. A session is empty if its tab closed while the visitor was being created. */
const events = () => [...cluster.sessions.values()].flatMap(({ events }) => events)
const texts = () => events().flatMap(({ kind, text }) => (kind === 'message' ? [text] : []))
const messages = (chat: Chat) => chat.state.items.filter((item): item is MessageItem => item.kind === 'message')

test('the visitor is not created until the first message', async () => {
  setup(1)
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

test('a visitor who connected early is stored before their first message is sent', async () => {
  setup(1)
  const chat = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect, isProactive: true })
  await chat.start()
  await vi.advanceTimersByTimeAsync(1000)
  const { write } = store
  vi.spyOn(store, 'write').mockImplementation(entries =>
    new Promise(done => setTimeout(done, 2000)).then(() => write(entries)),
  )
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(1900)
  expect([cluster.sessions.size, texts()]).toEqual([1, []])
  await vi.advanceTimersByTimeAsync(1000)
  expect(await store.get(['account', 'demo'])).toBeDefined()
  expect(texts()).toEqual(['Hello'])
  chat.stop()
})

test.each([
  ['text that is typed while the saved draft loads is kept', 'Typed', 'Typed'],
  ['the saved draft is restored when nothing is typed', '', 'Saved'],
])('%s', async (_, typed, expected) => {
  setup(9)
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

test('unsubmitted forms survive a reload, and submitted ones do not', async () => {
  setup(9)
  const first = await openTab()
  first.setForm('preChat', { name: 'Ada' })
  first.setForm('rating', { comment: 'Quick' })
  first.setForm('rating')
  first.stop()
  const second = await openTab()
  await vi.advanceTimersByTimeAsync(100)
  expect(second.state.forms).toEqual({ preChat: { name: 'Ada' } })
  second.stop()
})

test("a retry asks for the app's identity and the site at once", () => {
  const fetch = vi.fn(() => new Promise(() => {}))
  vi.stubGlobal('fetch', fetch)
  const onRetry = vi.fn()
  new Chat({ base: 'http://node/', site: 'demo', store, onRetry }).retryLoading()
  expect([onRetry.mock.calls.length, fetch.mock.calls.length]).toEqual([1, 1])
})

test("two tabs share one visitor and see each other's messages", async () => {
  setup(2)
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

test('a dead node is detected within 3 s if a request is pending', async () => {
  setup(3)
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

test('pings detect a dead connection if no request is pending', async () => {
  setup(4)
  const chat = await openTab()
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(10_000)
  const [socket] = cluster.sockets
  socket?.break(false)
  await vi.advanceTimersByTimeAsync(19_000)
  expect(cluster.sockets).not.toContain(socket)
  chat.stop()
})

test('a long history loads page by page without gaps', async () => {
  setup(5)
  const chat = await openTab()
  chat.send('0')
  await vi.advanceTimersByTimeAsync(1000)
  chat.stop()
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was created')
  const from = { kind: 'agent', id: 'a1' } as const
  for (let i = 1; i < 250; i++) cluster.append(session, { kind: 'message', from, text: String(i) })
  cluster.append(session, { kind: 'closed', by: { kind: 'system' } })
  const reloaded = await openTab()
  await vi.advanceTimersByTimeAsync(1000)
  expect(reloaded.state.hasEarlier).toBe(true)
  expect(messages(reloaded)).toHaveLength(99)
  for (const hasEarlier of [true, false]) {
    void reloaded.loadEarlier()
    await vi.advanceTimersByTimeAsync(500)
    expect(reloaded.state.hasEarlier).toBe(hasEarlier)
  }
  expect(messages(reloaded).map(({ text }) => text)).toEqual(texts())
  reloaded.stop()
})

test('the first message after a logout creates a new visitor', async () => {
  setup(6)
  const chat = await openTab()
  chat.send('Hello')
  chat.setForm('email', { email: 'ada@' })
  await vi.advanceTimersByTimeAsync(1000)
  void chat.logout()
  await vi.advanceTimersByTimeAsync(1000)
  expect(chat.state).toMatchObject({ items: [], visitor: null, connection: 'idle' })
  for (const name of ['account', 'unsent', 'draft', 'forms', 'about', 'visit', 'begun'])
    expect(await store.list([name]), name).toEqual([])
  chat.send('Somebody else')
  await vi.advanceTimersByTimeAsync(1000)
  expect(cluster.sessions.size).toBe(2)
  expect(messages(chat)).toMatchObject([{ text: 'Somebody else', delivery: 'delivered' }])
  chat.stop()
})

test('identify switches sessions without moving earlier messages', async () => {
  setup(8)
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
  const [anonymous, identified] = [...cluster.sessions.values()].map(({ events }) => events.map(({ text }) => text))
  expect([anonymous, identified]).toEqual([['Before', 'Meanwhile'], ['After']])
  expect(messages(chat).map(({ text }) => text)).toEqual(['After'])
  // The next page identifies the same user, which needs no request.
  chat.stop()
  const reloaded = await openTab()
  await reloaded.identify(ada)
  await vi.advanceTimersByTimeAsync(1000)
  expect(messages(reloaded).map(({ text }) => text)).toEqual(['After'])
  expect(cluster.sessions.size).toBe(2)
  reloaded.stop()
})

test("a draft and its files stay at a sign-in, but not at another user's", async () => {
  setup(8)
  const identify = async (chat: Chat, user: string) => {
    void chat.identify({ hmac: { user, hash: '00' } })
    await vi.advanceTimersByTimeAsync(2000)
  }
  const chat = await openTab()
  chat.typing('Private')
  chat.setForm('preChat', { name: 'Ada' })
  chat.upload(new File([], 'private.txt'))
  await identify(chat, 'ada')
  expect(chat.state).toMatchObject({ draft: 'Private', uploads: [{ name: 'private.txt' }] })
  expect(chat.state.forms).toEqual({ preChat: { name: 'Ada' } })
  await identify(chat, 'bob')
  expect(chat.state).toMatchObject({ draft: '', uploads: [] })
  expect([chat.state.forms, await store.get(['forms', 'demo'])]).toEqual([{}, undefined])
  expect(await store.get(['draft', 'demo'])).toBeUndefined()
  chat.stop()
})

test.each([
  [{}, 'https://shop.example/cart'],
  [{ page: 'checkout' }, 'checkout'],
])('the `page` fact is sent before the first message, with facts %o', async (facts, expected) => {
  setup(10)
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

test.each([false, true])('a draft is sent only with typing previews (%s), and secrets in URLs never', async isOn => {
  setup(10)
  cluster.appearance = { typing_preview: isOn }
  const chat = await openTab()
  chat.visit({ url: 'https://shop.example/?token=abc&q=tent', title: 'Reset', referrer: 'https://id.example/#abc' })
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(1000)
  chat.about({ page: 'https://shop.example/reset?code=abc' })
  chat.typing('Unsent')
  await vi.advanceTimersByTimeAsync(2000)
  const sent = JSON.stringify([cluster.received, await store.get(['visit', 'demo'])])
  expect([sent.includes('Unsent'), sent.includes('/?q=tent'), /[=#]abc/.test(sent)]).toEqual([isOn, true, false])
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
    setup(11)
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

  test('reach only the last user when two calls overlap', async () => {
    const chat = await openAsAnn()
    delayRequests()
    for (const user of ['bob', 'cat']) {
      void chat.identify(identityOf(user))
      chat.about({ email: `${user}@shop.example` })
    }
    await settle()
    expect(['ann', 'bob', 'cat'].map(emailsOf)).toEqual([['ann@shop.example'], [], ['cat@shop.example']])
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
    ['reach nobody if the identity is rejected', 401],
  ])('page views and the team also %s', async (_, status) => {
    const chat = await openAsAnn()
    delayRequests(status)
    chat.identify(identityOf('bob')).catch(() => {})
    chat.visit({ url: 'https://shop.example/bob', title: 'Bob' })
    chat.setTeam('t3')
    await settle()
    if (status) chat.visit({ url: 'https://shop.example/next', title: 'Next' })
    await settle()
    const receivedBy = (user: string) => {
      const frames = cluster.received.filter(
        ({ about, visit }) => (about ?? visit) && (about ?? visit)?.session === cluster.users.get(user)?.id,
      )
      return [
        ...new Set(frames.flatMap(({ about, visit }) => about?.team ?? visit?.trail.map(page => page.title) ?? [])),
      ]
    }
    expect(['ann', 'bob'].map(receivedBy)).toEqual([[], status ? [] : ['t3', 'Bob']])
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
  setup(12)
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

test("a team can be set by name before the site's teams have loaded", async () => {
  setup(10)
  const chat = await openTab()
  chat.setTeam('nobody knows')
  chat.setTeam(' sales')
  await vi.advanceTimersByTimeAsync(1000)
  chat.send('Hello')
  await vi.advanceTimersByTimeAsync(1000)
  expect(chat.state.conversation?.team).toBe('t3')
  chat.stop()
})

test('a conversation keeps its initial team until it is requeued', async () => {
  setup(9)
  const chat = await openTab()
  chat.setTeam('t1')
  chat.send('Hello')
  chat.setTeam('t2')
  await vi.advanceTimersByTimeAsync(1000)
  expect(chat.state.conversation?.team).toBe('t1')
  chat.send('Anybody there?')
  chat.stop()
  const reloaded = await openTab()
  await vi.advanceTimersByTimeAsync(1000)
  expect(reloaded.state.conversation?.team).toBe('t1')
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was created')
  cluster.append(session, { kind: 'queued', by: { kind: 'agent', id: 'a1' } })
  await vi.advanceTimersByTimeAsync(1000)
  expect(reloaded.state.conversation?.team).toBeNull()
  cluster.append(session, { kind: 'closed', by: { kind: 'system' } })
  await vi.advanceTimersByTimeAsync(1000)
  reloaded.send('Me again')
  await vi.advanceTimersByTimeAsync(1000)
  expect(reloaded.state.conversation?.team).toBe('t2')
  reloaded.stop()
})

test('a rejected message is marked failed and later ones are sent', async () => {
  setup(7)
  const chat = await openTab()
  cluster.rejectedWord = 'casino'
  for (const text of ['one', 'a casino', 'two']) chat.send(text)
  await vi.advanceTimersByTimeAsync(3000)
  expect(texts()).toEqual(['one', 'two'])
  const failed = messages(chat).find(({ delivery }) => delivery === 'failed')
  expect(failed).toMatchObject({ text: 'a casino', failure: 'refused' })
  cluster.rejectedWord = ''
  chat.retry(failed?.key ?? '')
  await vi.advanceTimersByTimeAsync(1000)
  expect(texts()).toEqual(['one', 'two', 'a casino'])
  chat.stop()
})

describe('with network faults', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`no message is lost, duplicated or reordered (seed ${seed})`, async () => {
      const random = setup(seed)
      cluster.faults = NETWORK_FAULTS
      let chat = await openTab()
      const sent: string[] = []
      for (let step = 0; step < 40; step++) {
        const roll = random()
        if (roll < 0.6) sent.push(String(sent.length)) && chat.send(String(sent.length - 1))
        else if (roll < 0.7 && chat.state.visitor) {
          const session = cluster.sessions.get(chat.state.visitor.session)
          if (session)
            cluster.append(session, { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: `reply ${step}` })
        } else if (roll < 0.75) {
          chat.stop()
          chat = await openTab()
        } else if (roll < 0.8) cluster.isReachable = !cluster.isReachable
        await vi.advanceTimersByTimeAsync(random() * 1500)
      }
      cluster.faults = NO_FAULTS
      cluster.isReachable = true
      await vi.advanceTimersByTimeAsync(60_000)
      const delivered = texts().filter(text => !text?.startsWith('reply'))
      expect(delivered).toEqual(sent)
      expect(messages(chat).map(({ text }) => text)).toEqual(texts())
      expect(messages(chat).filter(({ delivery }) => delivery === 'sending' || delivery === 'failed')).toEqual([])
      expect(await store.list(['unsent'])).toEqual([])
      chat.stop()
    })
  }

  // These tests have no Web Locks, so a new tab also adopts the unsent messages of tabs that are still open.
  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`two tabs send everything once (seed ${seed})`, async () => {
      const random = setup(seed)
      const first = await openTab()
      first.send('0:0')
      await vi.advanceTimersByTimeAsync(1000)
      cluster.faults = NETWORK_FAULTS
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
