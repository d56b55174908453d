import { expect, it, vi } from 'vitest'
import { findCustomers } from './find-customers.ts'

it('finds customers in any state, also behind an empty page', async () => {
  const imported = { visitor: 'v1', state: 'closed', conversations: 0 }
  const withBot = { visitor: 'v2', state: 'bot', conversations: 1 }
  const get = vi
    .fn()
    .mockResolvedValueOnce({ customers: [], next: 'a', partial: true })
    .mockResolvedValueOnce({ customers: [imported], next: 'b', partial: false })
    .mockResolvedValueOnce({ customers: [withBot], next: null, partial: false })
  expect(await findCustomers({ get }, ' lin ')).toEqual({ customers: [imported, withBot], partial: true })
  expect(get.mock.calls.flat()).toEqual([
    'customers?q=lin&limit=20',
    'customers?q=lin&limit=20&after=a',
    'customers?q=lin&limit=19&after=b',
  ])
})

it('stops when the list is full', async () => {
  const get = vi.fn().mockResolvedValue({ customers: Array(10).fill({}), next: 'a', partial: false })
  expect((await findCustomers({ get }, 'lin')).customers).toHaveLength(20)
})
