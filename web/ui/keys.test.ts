import { expect, test } from 'vitest'
import { isComposing } from './keys.ts'

test("the key that ends a composition in Safari is still the input method's", () => {
  expect(isComposing({ isComposing: false, keyCode: 229 })).toBe(true)
  expect(isComposing({ isComposing: true, keyCode: 13 })).toBe(true)
  expect(isComposing({ isComposing: false, keyCode: 13 })).toBe(false)
})
