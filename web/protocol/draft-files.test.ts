// Tests that a draft and its files survive a reload.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Chat } from './chat.ts'
import { memoryStore, type Store } from './store.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'

let cluster: FakeCluster
let store: Store
let page: Chat | undefined
/** The uploads that the current page has started. */
let requests: Request[]

class Request {
  status = 200
  responseText = ''
  upload = {}
  onloadend = () => {}
  getResponseHeader = () => 'application/json'
  open() {}
  abort() {}
  setRequestHeader() {}
  send({ name, type, size }: File) {
    this.responseText = JSON.stringify({ id: `id of ${name}`, name, type, bytes: size, url: '/v1/files/f' })
    requests.push(this)
  }
}

/** Node's `structuredClone` does not keep a `File`, as a browser's does. */
function deviceStore(): Store {
  const clone = structuredClone
  vi.stubGlobal('structuredClone', (value: unknown) => (value instanceof File ? value : clone(value)))
  return memoryStore()
}

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  cluster = new FakeCluster(seededRandom(1))
  cluster.mergeDelayMs = 0
  store = deviceStore()
  vi.stubGlobal('fetch', cluster.fetch)
  vi.stubGlobal('XMLHttpRequest', Request)
  // Each page has closed before the next one opens, so it holds no lock.
  vi.stubGlobal('navigator', {})
})

afterEach(() => {
  page?.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

const settle = () => vi.advanceTimersByTimeAsync(3000)
const sent = () => cluster.received.flatMap(({ send }) => (send ? [[send.text, send.attachments]] : []))
const storedFiles = async () => [...(await store.list(['file'])), ...(await store.list(['file-content']))]

async function load(): Promise<Chat> {
  page?.stop()
  requests = []
  page = new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect })
  await page.start()
  await settle()
  return page
}

async function attach(chat: Chat, name = 'tent.txt'): Promise<string> {
  const key = chat.upload(new File(['1'], name))
  await settle()
  return key
}

async function finishUploads(status = 200) {
  for (const request of requests.splice(0)) Object.assign(request, { status }).onloadend()
  await settle()
}

async function sendDuringUpload(): Promise<Chat> {
  const chat = await load()
  const files = [await attach(chat, 'b.txt'), await attach(chat, 'a.txt')]
  chat.typing('It leaks ')
  chat.send('It leaks', { files })
  await settle()
  expect([chat.state.isSendPending, sent()]).toEqual([true, []])
  return chat
}

test('text that was pasted just before a reload is kept', async () => {
  ;(await load()).typing('Order 1234')
  expect((await load()).state.draft).toBe('Order 1234')
})

test('a message that waits for its uploads is sent once after a reload', async () => {
  await sendDuringUpload()
  const chat = await load()
  expect(chat.state).toMatchObject({ isSendPending: true, uploads: [{ name: 'b.txt' }, { name: 'a.txt' }] })
  await finishUploads()
  expect(chat.state).toMatchObject({ isSendPending: false, draft: '', uploads: [] })
  await load()
  expect([sent(), await storedFiles()]).toEqual([[['It leaks', ['id of b.txt', 'id of a.txt']]], []])
})

test.each([
  ['an upload fails', () => finishUploads(507), 'It leaks '],
  ['its text changes', (chat: Chat) => chat.typing('It leaks, and'), 'It leaks, and'],
])('a waiting message stays a draft if %s', async (_, change, draft) => {
  await change(await sendDuringUpload())
  await settle()
  const chat = await load()
  await finishUploads()
  expect([chat.state.isSendPending, chat.state.draft, sent()]).toEqual([false, draft, []])
})

test('a file that the browser could not store is reported, and the text is not sent alone', async () => {
  const { write } = store
  store.write = rows => (rows.some(([, value]) => value instanceof File) ? Promise.reject(new Error()) : write(rows))
  await sendDuringUpload()
  const { state } = await load()
  expect(state.uploads).toMatchObject([
    { name: 'b.txt', state: 'failed' },
    { name: 'a.txt', state: 'failed' },
  ])
  expect([state.draft, sent()]).toEqual(['It leaks ', []])
})

test('a finished upload stays attached, and is repeated only after an hour', async () => {
  await attach(await load())
  await finishUploads()
  expect([(await load()).state.uploads, requests.length]).toMatchObject([[{ state: 'done' }], 0])
  await vi.advanceTimersByTimeAsync(3_600_000)
  expect([(await load()).state.uploads, requests.length]).toMatchObject([[{ state: 'uploading' }], 1])
})

test('a sign-in uploads an attached file again, to the new session', async () => {
  const chat = await load()
  await attach(chat)
  await finishUploads()
  void chat.identify({ hmac: { user: 'ada', hash: '00' } })
  await vi.advanceTimersByTimeAsync(10_000)
  expect([chat.state.uploads, requests.length]).toMatchObject([[{ state: 'uploading' }], 1])
})

test.each([
  ['removing it', (chat: Chat, key: string) => chat.cancelUpload(key)],
  ['a logout', (chat: Chat) => void chat.logout()],
  ['another user', (chat: Chat) => void chat.identify({ hmac: { user: 'bob', hash: '00' } })],
])('%s deletes a file from the device', async (_, remove) => {
  const chat = await load()
  void chat.identify({ hmac: { user: 'ada', hash: '00' } })
  await settle()
  const key = await attach(chat)
  expect(await storedFiles()).toHaveLength(2)
  remove(chat, key)
  await settle()
  expect([chat.state.uploads, await storedFiles()]).toEqual([[], []])
})
