import { expect, it, vi } from 'vitest'
import type { Site } from '../site/site.ts'
import { slowRequest } from '../site/slow-request.ts'
import { emailLink } from './emails.ts'

vi.mock('../site/slow-request.ts')

async function outcomeOf(response: object) {
  vi.mocked(slowRequest).mockResolvedValue({ to: 'ash@shop.example', ...response })
  const outcomes: unknown[] = []
  const record = (outcome: unknown) => void outcomes.push(outcome)
  await emailLink({} as Site, 'a1', 'en', { onSent: record, onLink: record })
  return outcomes
}

it('a link that was not emailed is offered with the reason, and not reported as sent', async () => {
  expect(await outcomeOf({ link: null, not_emailed: null })).toEqual(['ash@shop.example'])
  expect(await outcomeOf({ link: 'abc', not_emailed: 'refused' })).toEqual([{ link: 'abc', notEmailed: 'refused' }])
})
