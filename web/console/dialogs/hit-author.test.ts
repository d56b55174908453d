import { expect, test } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { loadAuthor } from './hit-author.tsx'

test('a hit names the author of its email, not the customer', async () => {
  const emails = [
    { of: 2, author: 'mia@home.example', from: { name: 'Mia', address: 'mia@home.example' } },
    { of: 5, author: 'kim@home.example', from: { name: 'Kim', address: 'kim@home.example' } },
    { of: 9, author: 'lee@home.example', from: { name: 'Contact form', address: 'form@shop.example' } },
  ]
  const api = { get: async () => ({ emails, next: null }) } as unknown as SiteApi
  const authors = await Promise.all([1, 2, 5, 6, 9].map(seq => loadAuthor(api, { session: 's', seq })))
  expect(authors).toEqual([undefined, 'Mia', 'Kim', 'Kim', 'lee@home.example'])
})
