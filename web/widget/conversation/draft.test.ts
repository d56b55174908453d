import { describe, expect, it } from 'vitest'
import { isSendKey } from '../../ui/keys.ts'
import { remainingChars } from './draft.ts'

describe('remainingChars', () => {
  it('returns null for texts of ordinary length', () => {
    expect([remainingChars(''), remainingChars('a'.repeat(14_999)), remainingChars('鞋'.repeat(4_999))]).toEqual([
      null,
      null,
      null,
    ])
  })

  it('counts characters, though nodes count bytes', () => {
    expect(remainingChars('a'.repeat(16_000))).toBe(384)
    expect(remainingChars('a'.repeat(16_384))).toBe(0)
    expect(remainingChars('a'.repeat(16_385))).toBe(-1)
    expect(remainingChars('鞋'.repeat(5_461))).toBe(1)
    expect(remainingChars('鞋'.repeat(5_462))).toBe(-1)
  })
})

it('sends with Enter, but not while an input method composes', () => {
  const key = { key: 'Enter', shiftKey: false, isComposing: false, keyCode: 13 }
  expect(isSendKey(key)).toBe(true)
  for (const other of [{ isComposing: true }, { keyCode: 229 }, { shiftKey: true }, { key: 'a' }])
    expect(isSendKey({ ...key, ...other })).toBe(false)
})
