import { expect, test } from 'vitest'
import { isComposing } from './keys.ts'

test("Safari's last key of a composition counts as composing", () => {
  expect(isComposing({ isComposing: false, keyCode: 229 })).toBe(true)
  expect(isComposing({ isComposing: true, keyCode: 13 })).toBe(true)
  expect(isComposing({ isComposing: false, keyCode: 13 })).toBe(false)
})
