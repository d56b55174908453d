import { expect, it } from 'vitest'
import { variantOf } from './variant-label.ts'

it('recognizes only the labels that experiments add', () => {
  expect(variantOf({ label: 'spring:control', on: true })).toEqual({ experiment: 'spring', variant: 'control' })
  expect(variantOf({ label: 'plan:pro', on: true, cid: 'c1' })).toBeNull()
  expect(variantOf({ label: 'plan:pro', on: false })).toBeNull()
  expect(variantOf({ label: 'refund', on: true })).toBeNull()
})
