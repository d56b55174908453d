import { expect, test } from 'vitest'
import type { ConversationView } from '../../api/types.ts'
import { missedReplyProblem } from './missed-reply.ts'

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
