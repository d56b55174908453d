import { expect, it } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import type { Conversation } from '../desk/conversation.ts'
import { Drafts } from '../desk/drafts.ts'
import { moveDraft } from './move-draft.ts'

const source = { session: 'source', state: { uploads: { reply: [] } } } as unknown as Conversation

it.each([
  ['', 'Hi Hal', ['hal']],
  ['Hi Gus', 'Hi Gus\n\nHi Hal', []],
])('a draft that is moved to the draft %j becomes %j, addressed to %j', (existing, reply, to) => {
  const drafts = new Drafts(memoryStore(), 'fern')
  drafts.setText('source', 'reply', 'Hi Hal')
  drafts.setAudience('source', { to: ['hal'], cc: [] })
  drafts.setFileNames('source', 'reply', ['label.pdf'])
  drafts.setText('target', 'reply', existing)
  drafts.setAudience('target', { to: ['gus'], cc: [] })
  drafts.files.add('source', 'reply', new File(['x'], 'label.pdf'))
  moveDraft(drafts, source, 'target')
  expect(['source', 'target'].map(session => drafts.files.list(session, 'reply').length)).toEqual([0, 1])
  expect(drafts.get('target')).toMatchObject({ reply, envelope: { to }, fileNames: ['label.pdf'] })
  expect(drafts.get('source')).toMatchObject({ reply: '', fileNames: [] })
  drafts.stop()
})
