import { expect, it } from 'vitest'
import { fetchCustomerExport } from './customer-export.ts'

it('combines the events and the email headers of all pages', async () => {
  const sessions = { session: { session: 's1' }, earlier: [] }
  const pages: Record<string, object> = {
    'customers/s1/export': { ...sessions, events: [{ seq: 1 }], emails: [{ of: 1 }], next: '0-1' },
    'customers/s1/export?after=0-1': { ...sessions, events: [{ seq: 2 }], next: '0-2' },
    'customers/s1/export?after=0-2': { ...sessions, events: [{ seq: 3 }], emails: [{ of: 3 }], next: null },
  }
  const get = async <T>(path: string) => pages[path] as T
  expect(JSON.parse(await fetchCustomerExport({ get }, 's1', { hasNotes: true }))).toEqual({
    ...sessions,
    events: [{ seq: 1 }, { seq: 2 }, { seq: 3 }],
    emails: [{ of: 1 }, { of: 3 }],
  })
})

it('lists each session once if the pages list different ones', async () => {
  const [a, b, c] = ['a', 'b', 'c'].map(session => ({ session }))
  const pages = [
    { earlier: [a, b], events: [], next: '1-5' },
    { earlier: [b, c], events: [], next: null },
  ]
  const get = async <T>() => pages.shift() as T
  expect(JSON.parse(await fetchCustomerExport({ get }, 's1', { hasNotes: true })).earlier).toEqual([a, b, c])
})

it('can leave out private notes and their edits', async () => {
  const kept = [
    { session: 's2', seq: 1, kind: 'message' },
    { session: 's2', seq: 2, kind: 'edit', of: 1 },
  ]
  const notes = [
    { session: 's1', seq: 1, kind: 'note' },
    { session: 's1', seq: 2, kind: 'edit', of: 1 },
    { session: 's1', seq: 3, kind: 'encrypted', encrypted: { note: true } },
  ]
  const get = async <T>() => ({ earlier: [], events: [...notes, ...kept], next: null }) as T
  expect(JSON.parse(await fetchCustomerExport({ get }, 's1', { hasNotes: false })).events).toEqual(kept)
})
