import { afterEach, expect, test, vi } from 'vitest'
import { memoryStore, type Store } from '../../protocol/store.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { Desk } from './desk.ts'

const desks: Desk[] = []

class FakeUpload {
  upload = {}
  status = 200
  responseText = JSON.stringify({ id: 'f1', name: 'label.txt', type: 'text/plain', bytes: 5, url: '/v1/files/f1' })
  onloadend = () => {}
  open() {}
  abort() {}
  setRequestHeader() {}
  getResponseHeader() {}
  send() {
    queueMicrotask(() => this.onloadend())
  }
}

/** Opens the console in a new tab, without closing the earlier ones. */
async function openTab(store: Store) {
  const site = new FakeSite()
  site.visitor('s1', 'Hello')
  site.assign('s1')
  vi.stubGlobal('fetch', site.fetch)
  vi.stubGlobal('XMLHttpRequest', FakeUpload)
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store, onLogout() {} })
  desks.push(desk)
  await desk.start()
  return { desk, drafts: desk.drafts, conversation: desk.conversation('s1') }
}

afterEach(() => {
  for (const desk of desks.splice(0)) desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('a draft and its files survive an immediate reload, until a tab sends them', async () => {
  const store = memoryStore()
  const before = await openTab(store)
  before.drafts.setText('s1', 'reply', 'Your label')
  for (const name of ['label.txt', 'map.txt']) before.conversation.upload('reply', new File(['label'], name))
  before.conversation.cancelUpload(before.conversation.upload('reply', new File(['no'], 'removed.txt')))
  before.conversation.upload('note', new File(['cost'], 'private.txt'))
  before.conversation.upload('note', new File(['copy'], 'not-stored.txt'), false)

  const { drafts, conversation } = await openTab(store)
  expect(drafts.get('s1').reply).toBe('Your label')
  const done = (name: string) => ({ name, state: 'done' })
  await expect
    .poll(() => conversation.state.uploads)
    .toMatchObject({ reply: [done('label.txt'), done('map.txt')], note: [done('private.txt')] })

  conversation.sendMessage('Your label', { files: conversation.state.uploads.reply.map(({ key }) => key) })
  expect(conversation.state.uploads.reply).toEqual([])
  await expect.poll(() => before.conversation.state.uploads.reply).toEqual([])
  expect((await openTab(store)).conversation.state.uploads).toMatchObject({
    reply: [],
    note: [{ name: 'private.txt' }],
  })
})

test("signing out deletes the agent's drafts and files from the device", async () => {
  const store = memoryStore()
  const teammate = ['console draft', 'console/demo/a2', 's1']
  await store.write([[teammate, ['s1', { reply: 'Theirs' }]]])
  const { desk, drafts } = await openTab(store)
  drafts.setText('s1', 'reply', 'Your label')
  const other = await openTab(store)
  other.drafts.setText('s2', 'note', 'Private')
  other.conversation.upload('reply', new File(['label'], 'label.txt'))

  await desk.logout()
  await expect.poll(() => store.list(['console file'])).toEqual([])
  drafts.setFileNames('s1', 'reply', [])
  expect(await store.list(['console draft'])).toEqual([await store.get(teammate)])
})

test('the files of an abandoned draft are deleted after 30 days', async () => {
  const store = memoryStore()
  ;(await openTab(store)).drafts.files.add('s1/forward', 'side', new File(['label'], 'label.txt'))
  expect((await openTab(store)).drafts.files.list('s1/forward', 'side')).toHaveLength(1)
  vi.setSystemTime(Date.now() + 31 * 86_400_000)
  await openTab(store)
  expect(await store.list(['console file'])).toEqual([])
})
