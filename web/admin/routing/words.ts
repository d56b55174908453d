import { withWords } from '../../ui/page-words.ts'
import { adminConditionsEn } from '../../ui/words/admin-conditions-en.ts'
import { adminConditionsZhCN } from '../../ui/words/admin-conditions-zh-CN.ts'
import type { AdminKey } from '../words.ts'

export const useConditionWords = withWords<keyof typeof adminConditionsEn, AdminKey>(
  adminConditionsEn,
  adminConditionsZhCN,
)
export type ConditionTranslator = ReturnType<typeof useConditionWords>
