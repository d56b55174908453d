import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { ApiError } from '../api.ts'
import { IdentityRequests } from './identity-requests.ts'

const ACCOUNT = { visitor: 'v', session: 's', token: 't', isMerged: false }
const identityOf = (hash: string) => ({ hmac: { user: 'ann', hash } })

let events: string[]
let requests: IdentityRequests

beforeEach(() => {
  vi.useFakeTimers()
  events = []
  requests = new IdentityRequests(event => events.push(event))
})
afterEach(() => vi.useRealTimers())

test('a request is repeated until the app answers', async () => {
  const next = requests.next()
  await vi.advanceTimersByTimeAsync(10_000)
  expect([requests.answer(null), requests.answer(identityOf('late'))]).toEqual([true, false])
  await vi.advanceTimersByTimeAsync(60_000)
  expect(await next).toBeNull()
  expect(events).toEqual(['identity:requested', 'identity:requested'])
})

test('a retry asks again at once, unless the app has answered', () => {
  void requests.next()
  requests.repeat()
  expect(events).toHaveLength(2)
  requests.answer(null)
  requests.repeat()
  expect(events).toHaveLength(2)
})

test('an outage keeps the identity, and a login uses it up', async () => {
  const createOrIdentify = vi.fn().mockRejectedValueOnce(new ApiError(503)).mockResolvedValue(ACCOUNT)
  const failed = requests.logIn({ createOrIdentify })
  requests.answer(identityOf('one'))
  await expect(failed).rejects.toMatchObject({ status: 503 })
  expect(await requests.logIn({ createOrIdentify })).toMatchObject({ token: 't', user: 'ann' })
  expect(events).toHaveLength(1)
  void requests.next()
  expect(events).toHaveLength(2)
})

test('three refused identities end the attempt', async () => {
  const createOrIdentify = vi.fn().mockRejectedValue(new ApiError(401))
  const refused = expect(requests.logIn({ createOrIdentify })).rejects.toMatchObject({ status: 401 })
  for (const hash of ['one', 'two', 'three']) {
    expect(requests.answer(identityOf(hash))).toBe(true)
    await vi.advanceTimersByTimeAsync(1)
  }
  await refused
  expect(createOrIdentify.mock.calls.map(([{ hmac }]) => hmac.hash)).toEqual(['one', 'two', 'three'])
  expect(events).toEqual(Array(3).fill(['identity:requested', 'error']).flat())
})
