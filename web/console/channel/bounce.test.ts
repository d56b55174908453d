import { expect, it } from 'vitest'
import { bounceOf } from './bounce.ts'

const detail = 'noa@a.example, kim@a.example\nunknown\nfull'
const recipients = 'noa@a.example, kim@a.example'
const whole = { state: 'failed', reason: 'unreachable', detail: '550' } as const

it('names only the recipients for whom an email has bounced', () => {
  const outbound = { state: 'failed', reason: 'some_recipients', detail } as const
  expect(bounceOf({ outbound })).toEqual({ recipients, cause: 'unknown; full' })
  expect(bounceOf({ outbound: whole })).toBeNull()
})

it('keeps those recipients if the resend to them fails too', () => {
  expect(bounceOf({ outbound: whole, resentAfter: detail })).toEqual({ recipients, cause: '550' })
})
