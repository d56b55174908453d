import { expect, test } from 'vitest'
import type { ConversationView } from '../../api/types.ts'
import type { TimelineItem } from '../desk/timeline.ts'
import { emailFailure, missedReplyProblem } from './missed-reply.ts'

const view = (visitor: Record<string, string>, facts: { name: string; value: string }[] = []) =>
  ({ attributes: { visitor, conversation: {} }, facts }) as unknown as ConversationView

test('a reply counts as emailed only with a confirmed address, email on, and no unsubscription', () => {
  const on = { isEmailOn: true, isUnsubscribed: false }
  const confirmed = view({ email: 'mia@example.org' })
  expect(missedReplyProblem(confirmed, on)).toBeNull()
  expect(missedReplyProblem(view({}), on)).toBe('no_address')
  expect(missedReplyProblem(view({}, [{ name: 'email', value: 'mia@example.org' }]), on)).toBe('unconfirmed')
  expect(missedReplyProblem(confirmed, { ...on, isUnsubscribed: true })).toBe('unsubscribed')
  expect(missedReplyProblem(confirmed, { ...on, isEmailOn: false })).toBe('not_emailed')
})

test('the agent must repeat a failed reply only if it is from before a sign-in', () => {
  const reply = { kind: 'message', agent: 'a1' } as TimelineItem
  const signIn = { kind: 'activity', activity: 'merged' } as TimelineItem
  const note = { kind: 'note', agent: 'a1' } as TimelineItem
  expect(emailFailure([reply, signIn, note])).toBe('earlier_email_failed')
  expect(emailFailure([signIn, reply, note])).toBe('email_failed')
})
