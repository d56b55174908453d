// Tests how clients handle modified, replayed and malformed input. e2e/end-to-end.e2e.ts covers normal use.
import { afterEach, expect, test, vi } from 'vitest'
import { ApiError } from '../api.ts'
import type { Encrypted, Requests, SessionEvent } from '../frames.ts'
import { Outbox, type OutboxEntry } from '../outbox.ts'
import { memoryStore } from '../store.ts'
import { ensureDevice, messageKey, openKeyring } from './device.ts'
import { countOpenKeys, hideForgeries } from './events.ts'
import { decryptFile, encryptFile } from './files.ts'
import { decryptMessage } from './messages.ts'
import { createApproval, createSiteKey, generateOwnerKey } from './owner.ts'
import { SendGate, type SendGateOptions } from './send-gate.ts'
import type { SiteKey } from './site-keys.ts'
import { fields, randomKey, seal, toBase64, utf8 } from './suite.ts'
import { VisitorKeys } from './visitor-keys.ts'

const { owner } = await generateOwnerKey()
const first = await createSiteKey(owner)
const second = await createSiteKey(owner, first)
const device = await ensureDevice(memoryStore(), 'a1', owner.signingKey)
const secret = randomKey()
const ENTRY = { body: { text: 'Hello' } } as OutboxEntry

afterEach(() => {
  vi.unstubAllGlobals()
  vi.useRealTimers()
})

const event = (seq: number, kind: string, more: Partial<SessionEvent> = {}): SessionEvent => ({
  session: 's',
  seq,
  ts: 0,
  kind,
  from: { kind: 'visitor', id: 'v1' },
  ...more,
})
const publish = (key: SiteKey) =>
  vi.stubGlobal('fetch', async () => Response.json({ ...key, signing_key: owner.signingKey }))
const envelope = async (plaintext: unknown, wrapped = 'w'): Promise<Encrypted> => ({
  key: 1,
  wrapped,
  data: toBase64(await seal(secret, fields('message', 's', 'visitor'), utf8(JSON.stringify(plaintext)))),
})

test('an approval opens earlier site keys, but no later one', async () => {
  publish(second)
  const visitor = new VisitorKeys({ nodes: ['/'], site: 'demo', store: memoryStore() })
  const encrypted = (await visitor.encrypt('s', [], ENTRY)).encrypted as Encrypted
  const keyringFor = async (key: SiteKey) =>
    openKeyring(device, await createApproval(owner, key, device), [first, second])
  await expect(messageKey(await keyringFor(first), 's', encrypted)).rejects.toThrow('site key 2')
  const keyring = await keyringFor(second)
  expect(keyring.get(1)).toEqual((await keyringFor(first)).get(1))
  expect((await decryptMessage(await messageKey(keyring, 's', encrypted), event(1, 'encrypted'), encrypted)).text).toBe(
    'Hello',
  )
})

test('a device ignores an approval from another signing key', async () => {
  const other = (await generateOwnerKey()).owner
  const key = await createSiteKey(other)
  expect((await openKeyring(device, await createApproval(other, key, device), [key])).size).toBe(0)
})

test('a visitor rejects an older site key, and a stored key with a different fingerprint', async () => {
  const options = { nodes: ['/'], site: 'demo', store: memoryStore() }
  publish(second)
  await new VisitorKeys(options).encrypt('s', [], ENTRY)
  await expect(new VisitorKeys({ ...options, fingerprint: '' }).encrypt('s', [], ENTRY)).rejects.toThrow('fingerprint')
  publish(first)
  await expect(new VisitorKeys(options).encrypt('s', [event(2, 'closed')], ENTRY)).rejects.toThrow('older')
})

test.each<[string, Partial<SessionEvent>, Partial<Encrypted>]>([
  ['session', { session: 't' }, {}],
  ['sender', { from: { kind: 'agent', id: 'a1' } }, {}],
  ['kind of sender', { from: { kind: 'agent', id: 'visitor' } }, {}],
  ['kind', {}, { note: true }],
])('a message with a changed %s does not decrypt', async (_, change, header) => {
  await expect(
    decryptMessage(secret, event(1, 'encrypted', change), { ...(await envelope({ text: 'Hi' })), ...header }),
  ).rejects.toThrow()
})

test.each([null, { text: { type: 'img' } }, { text: 'x'.repeat(16_385) }, { text: '', files: 'x' }])(
  'malformed plaintext %# is rejected',
  async plaintext => {
    await expect(decryptMessage(secret, event(1, 'encrypted'), await envelope(plaintext))).rejects.toThrow()
  },
)

test("a node cannot add content, and a sender cannot choose a file's URL or type", async () => {
  const upload = { id: 'f', name: 'encrypted.bin', type: 'application/octet-stream', bytes: 40, url: '/v1/files/f' }
  const files = [null, { id: 'f', name: 'a.html', type: 'text/html', bytes: 8, key: 'k', url: '/elsewhere' }]
  const received = event(1, 'encrypted', { choices: ['Pay'], attachments: [upload, { ...upload, id: 'added' }] })
  const { attachments, choices } = await decryptMessage(secret, received, await envelope({ text: '', files }))
  expect(attachments).toEqual([{ ...upload, name: 'a.html', bytes: 8, key: 'k' }])
  expect(choices).toBeUndefined()
})

test('a truncated file does not decrypt', async () => {
  const { upload, key } = await encryptFile(new Blob(['content']))
  expect(await (await decryptFile(upload, key)).text()).toBe('content')
  await expect(decryptFile(upload.slice(0, -1), key)).rejects.toThrow()
})

test('replays and edits of an encrypted message are hidden', async () => {
  const encrypted = await envelope({ text: 'Pay' })
  const events = [event(1, 'message', { encrypted }), event(2, 'message', { encrypted }), event(3, 'edited', { of: 1 })]
  expect(hideForgeries(events).map(({ kind }) => kind)).toEqual(['message', 'hidden', 'hidden'])
  await expect(
    decryptMessage(secret, event(4, 'encrypted'), { ...encrypted, data: ` ${encrypted.data}` }),
  ).rejects.toThrow('Base64')
})

test.each([
  ['a a', 1],
  ['a b', 2],
  ['a closed', 0],
  ['a closed reopened b', 2],
  ['a closed b snoozed reopened', 1],
])('the conversation "%s" has %i keys', (history, count) => {
  const events = history
    .split(' ')
    .map((word, at) =>
      word.length > 1
        ? event(at + 1, word)
        : event(at + 1, 'message', { encrypted: { key: 1, wrapped: word, data: '' } }),
    )
  expect(countOpenKeys(events)).toBe(count)
})

async function gatedOutbox(options: Pick<SendGateOptions, 'isEncrypted' | 'encrypt'>) {
  vi.useFakeTimers()
  const sent: Requests['send'][] = []
  const outbox: Outbox = new Outbox(memoryStore(), 'demo', {
    request: (body, onResponse) => gate.request(body, onResponse),
    onAck() {},
    onChange() {},
    onSenderChange() {},
  })
  const gate = new SendGate({ ...options, outbox, send: body => sent.push(body) > 0 })
  await outbox.identify({ visitor: 'v1', session: 's', token: 't' })
  return { outbox, sent }
}

test('sends wait in order for the key, stay encrypted, and retry with the same bytes', async () => {
  const encrypted = { key: 1, data: 'sealed' }
  const encrypt = vi.fn().mockRejectedValueOnce(new ApiError(0)).mockResolvedValueOnce({ encrypted })
  const isEncrypted = vi.fn().mockReturnValueOnce(undefined).mockReturnValueOnce(true).mockReturnValue(false)
  const { outbox, sent } = await gatedOutbox({ isEncrypted, encrypt })
  outbox.add({ text: 'Hello' })
  outbox.add({ recall: { of: 1 } })
  await vi.runAllTimersAsync()
  outbox.restart()
  expect(sent).toMatchObject([{ n: 1, encrypted }, { n: 2 }, { n: 1, encrypted }, { n: 2 }])
  expect(JSON.stringify(sent)).not.toContain('Hello')
})

test('text that cannot be encrypted is not sent', async () => {
  const { outbox, sent } = await gatedOutbox({ isEncrypted: () => true, encrypt: () => Promise.reject(new Error()) })
  outbox.add({ note: { text: 'Hello' } })
  outbox.add({ edit: { of: 1, text: 'Hello' } })
  outbox.add({ rate: { conversation: 1, score: 5, comment: 'Hello' } })
  await vi.runAllTimersAsync()
  expect(outbox.failed).toMatchObject([{ failure: 'refused' }])
  expect(sent.map(({ rate }) => rate)).toEqual([{ conversation: 1, score: 5 }])
})
