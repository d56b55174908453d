import { expect, it, vi } from 'vitest'
import { conversationPartsEn } from '../../ui/words/conversation-parts-en.ts'
import { conversationPartsZhCN } from '../../ui/words/conversation-parts-zh-CN.ts'
import { createTranslator } from '../../ui/words.ts'
import { HandoffCard } from './handoff-card.tsx'

const usePartWords = vi.hoisted(() => vi.fn())
vi.mock('./part-words.ts', () => ({ usePartWords }))
vi.mock('../../ui/bot.tsx', () => ({ BotAvatar: () => null, botName: String }))

it.each([
  ['en', conversationPartsEn, 'taken over or transferred'],
  ['zh-CN', conversationPartsZhCN, '接管或转接'],
] as const)("a takeover's reason also fits a rule's transfer (%s)", (language, words, expected) => {
  const t = createTranslator(words, language)
  const known = (key: keyof typeof words) => (key in words ? t(key) : key)
  usePartWords.mockReturnValue(Object.assign(known, { locale: language }))
  const record = { handoff: 'taken_over', entries: [], steps: [] }
  const props: object = { handoff: { bot: 'faq', record, entities: [] }, at: 0, attributes: [] }
  expect(JSON.stringify(HandoffCard(props as Parameters<typeof HandoffCard>[0]))).toContain(expected)
})
