import { expect, it, vi } from 'vitest'
import type { Conversation } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { undoEmail } from './email-drafts.ts'

it.each([true, false])('an undo restores the choice of a signature: %s', async has_signature => {
  const email = { of: 3, to: [{ address: 'a@b.example' }], cc: [], bcc: [], subject: 'Hi', has_signature }
  const api = { get: async () => ({ emails: [email] }), writeWithRetry: vi.fn() }
  const drafts = {
    get: () => ({ reply: '', fileNames: [] }),
    setEnvelope: vi.fn(),
    setText: vi.fn(),
    setFileNames: vi.fn(),
  }
  const conversation = { session: 's', refresh: vi.fn() } as unknown as Conversation
  await undoEmail({ api, drafts } as unknown as Desk, conversation, {
    seq: 3,
    text: 'Hello',
    files: [],
  } as unknown as MessageItem)
  expect(drafts.setEnvelope).toHaveBeenCalledWith('s', {
    to: ['a@b.example'],
    cc: [],
    bcc: [],
    subject: 'Hi',
    signature: has_signature,
  })
})
