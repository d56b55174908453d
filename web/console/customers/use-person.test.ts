import { expect, test } from 'vitest'
import { fetchPerson, fetchTimeline, type Timeline } from './use-person.ts'

function load(tickets: () => object, earlier?: Timeline) {
  const page = { sessions: [{ session: 'a' }], next: null }
  const get = async <Result>(path: string) => (path.startsWith('tickets') ? tickets() : page) as Result
  return fetchTimeline({ get }, 'a', earlier)
}

test('a timeline is partial while any of its pages lacks tickets', async () => {
  const complete = () => ({ tickets: [], partial: false })
  expect((await load(complete)).isPartial).toBe(false)
  const partial = await load(() => ({ tickets: [], partial: true }))
  expect(partial.isPartial).toBe(true)
  expect((await load(complete, partial)).isPartial).toBe(true)
  const failed = await load(() => Promise.reject(new Error('unreachable')))
  expect([failed.sessions.length, failed.isPartial]).toEqual([1, true])
})

test('the profile loads when the timeline is refused', async () => {
  const get = async <Result>(path: string) => {
    if (path.includes('timeline')) throw new Error('too many sessions')
    return { erasing: false } as Result
  }
  expect(await fetchPerson({ get }, 'a')).toEqual({ profile: { erasing: false }, timeline: undefined })
})
