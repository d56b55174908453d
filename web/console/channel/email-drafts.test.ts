import { expect, it, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import { Drafts } from '../desk/drafts.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { editEmail, undoEmail } from './email-drafts.ts'

const item = { seq: 3, text: 'Hello', files: [] } as unknown as MessageItem
const conversation = { session: 's', refresh: vi.fn() } as unknown as Conversation

function deskWith({ has_signature = true, customer_since = 0 } = {}) {
  const email = { of: 3, to: [{ address: 'a@b.example' }], cc: [], bcc: [], subject: 'Hi', has_signature }
  const api = { get: async () => ({ emails: [email], customer_since }), writeWithRetry: vi.fn() }
  return { api, drafts: new Drafts(memoryStore(), 'fern') } as unknown as Desk
}

it.each([true, false])('an undo restores the choice of a signature: %s', async has_signature => {
  const desk = deskWith({ has_signature })
  await undoEmail(desk, conversation, item)
  expect(desk.drafts.get('s').envelope).toEqual({
    to: ['a@b.example'],
    cc: [],
    bcc: [],
    subject: 'Hi',
    signature: has_signature,
  })
})

it.each([
  ['a@b.example', ['a@b.example']],
  ['fitter@b.example', []],
])('an undo into a draft for %s has the recipients %o', async (address, to) => {
  const desk = deskWith()
  desk.drafts.setText('s', 'reply', 'Your price')
  desk.drafts.setAudience('s', { to: [address], cc: [] })
  await undoEmail(desk, conversation, item)
  expect(desk.drafts.get('s')).toMatchObject({ reply: 'Hello\n\nYour price', envelope: { to } })
})

it.each([
  [0, ['a@b.example']],
  [4, []],
])('a failed email is edited with the customer since %i and the recipients %o', async (customer_since, to) => {
  const desk = deskWith({ customer_since })
  await editEmail(desk, conversation, item)
  expect(desk.drafts.get('s')).toMatchObject({ reply: 'Hello', envelope: { to } })
  expect(desk.api.writeWithRetry).not.toHaveBeenCalled()
})

it('a bounced email is edited with the corrected customer', async () => {
  const desk = deskWith()
  const email = { of: 3, to: [{ address: 'dee' }], cc: [], bcc: [] }
  vi.spyOn(desk.api, 'get').mockResolvedValue({ emails: [email], thread: { to: 'dee' }, customer_since: 4 })
  await editEmail(desk, conversation, item)
  expect(desk.drafts.get('s').envelope?.to).toEqual(['dee'])
})

it('an undo takes the default recipients from the email before the undone one', async () => {
  const desk = deskWith()
  const received = { of: 1, reply: { to: ['dee'], cc: ['kim'] } }
  const undone = { of: 3, to: [{ address: 'dee' }], cc: [], bcc: [], reply: { to: ['dee'], cc: [] } }
  vi.spyOn(desk.api, 'get').mockResolvedValue({ emails: [received, undone], thread: { signature: '' } })
  await undoEmail(desk, conversation, item)
  expect(desk.drafts.get('s')).toMatchObject({ audience: received.reply, envelope: undone.reply })
})
