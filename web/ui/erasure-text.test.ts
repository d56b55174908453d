import { expect, it, vi } from 'vitest'
import { fetchErasureText } from './erasure-text.ts'
import { erasureEn } from './words/erasure-en.ts'
import { erasureZhCN } from './words/erasure-zh-CN.ts'
import { createTranslator } from './words.ts'

const PREVIEW = { conversations: 1, open: 0, linked: [], other_threads: [], archived_threads: [] }

function textFor(profile: Promise<object>, t = createTranslator(erasureEn, 'en')) {
  const get = vi.fn().mockResolvedValueOnce(PREVIEW).mockReturnValueOnce(profile)
  return fetchErasureText({ get }, '1f', t)
}

const profileOf = async (names: string[], suggestions: object[]) => ({
  identities: names.map(name => ({ details: { name } })),
  suggestions,
})

it('names the linked identities, and says that similar customers are kept', async () => {
  const text = await textFor(profileOf(['Mia', 'Bo'], [{ name: 'Dee' }]))
  expect(text).toContain('linked identities: Mia, Bo.')
  expect(text).toContain(erasureEn['erasure.kept'])
})

it('uses Chinese punctuation between names and sentences', async () => {
  const text = await textFor(profileOf(['Mia', 'Bo'], []), createTranslator(erasureZhCN, 'zh-CN'))
  expect(text).toContain('。删除范围包括所有关联的身份：Mia、Bo。')
})

it('mentions nobody else for a customer with one name and no suggestions', async () => {
  expect(await textFor(profileOf(['Mia', 'Mia'], []))).toMatch(/on all channels\.$/)
})

it("warns of other customers' merged conversations", async () => {
  const get = vi.fn().mockResolvedValueOnce({ ...PREVIEW, merged_from_others: 1 })
  get.mockReturnValueOnce(profileOf(['Mia'], []))
  expect(await fetchErasureText({ get }, '1f', createTranslator(erasureEn, 'en'))).toContain('of another customer')
})

it("lists the linked tickets, and other customers' tickets in which they wrote", async () => {
  const get = vi.fn().mockResolvedValueOnce({ ...PREVIEW, linked: ['a'], other_threads: ['b', 'c'] })
  get.mockReturnValueOnce(profileOf(['Mia'], []))
  const tickets = ['a', 'b'].map((session, at) => ({ session, number: 48 + at }))
  get.mockResolvedValueOnce({ tickets })
  const text = await fetchErasureText({ get }, '1f', createTranslator(erasureEn, 'en'))
  expect(text).toContain('an email of theirs (#48).')
  expect(text).toContain('2 tickets of other customers are erased too (#49, …).')
  expect(text).not.toContain('Archived')
})

it('allows the erasure if the profile is unavailable', async () => {
  expect(await textFor(Promise.reject(new Error('503')))).toContain(erasureEn['erasure.kept'])
})
