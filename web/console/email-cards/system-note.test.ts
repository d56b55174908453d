import { expect, it, vi } from 'vitest'
import { emailCardsZhCN } from '../../ui/words/email-cards-zh-CN.ts'
import { createTranslator } from '../../ui/words.ts'
import { SystemNote } from './system-note.tsx'

vi.mock('../conversation/note-text.tsx', () => ({ NoteText: () => null }))
vi.mock('./words.ts', () => ({ useCardWords: () => createTranslator(emailCardsZhCN, 'zh-CN') }))

it.each([
  [
    "The customer's address was changed from a@b.example to a@c.example.",
    '客户的邮箱已从 a@b.example 改为 a@c.example。',
  ],
  [
    "The reply could not be emailed: the cluster's SMTP server did not accept the email: 550",
    '回复未能通过邮件发送：550',
  ],
  ['An earlier reply could not be emailed to a@b.example: 550', '之前的一条回复未能通过邮件发送给 a@b.example：550'],
  ['Another note', 'Another note'],
])('shows "%s" in the Chinese console', (text, shown) => {
  expect(SystemNote({ text, people: [], mentions: [] }).props.text).toBe(shown)
})
