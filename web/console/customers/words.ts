import { withWords } from '../../ui/page-words.ts'
import { customersEn } from '../../ui/words/customers-en.ts'
import { customersZhCN } from '../../ui/words/customers-zh-CN.ts'
import { erasureEn } from '../../ui/words/erasure-en.ts'
import { erasureZhCN } from '../../ui/words/erasure-zh-CN.ts'
import { importEn } from '../../ui/words/import-en.ts'
import { importZhCN } from '../../ui/words/import-zh-CN.ts'
import { visitorEn } from '../../ui/words/visitor-en.ts'
import { visitorZhCN } from '../../ui/words/visitor-zh-CN.ts'

export const useCustomerWords = withWords(
  { ...visitorEn, ...importEn, ...erasureEn, ...customersEn },
  { ...visitorZhCN, ...importZhCN, ...erasureZhCN, ...customersZhCN },
)

export type CustomerTranslator = ReturnType<typeof useCustomerWords>
export type CustomerKey = Parameters<CustomerTranslator>[0]
