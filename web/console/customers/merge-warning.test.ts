import { expect, it } from 'vitest'
import { customersEn } from '../../ui/words/customers-en.ts'
import { customersZhCN } from '../../ui/words/customers-zh-CN.ts'

it.each([customersEn, customersZhCN])('the merge dialog names the button that undoes it (%#)', words => {
  expect(words['merge.warning']).toContain(words['identity.unlink'])
})
