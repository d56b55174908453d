import { withWords } from '../../ui/page-words.ts'
import { adminAutomationEn } from '../../ui/words/admin-automation-en.ts'
import { adminAutomationZhCN } from '../../ui/words/admin-automation-zh-CN.ts'
import type { AdminKey } from '../words.ts'

export const useRuleWords = withWords<keyof typeof adminAutomationEn, AdminKey>(adminAutomationEn, adminAutomationZhCN)
export type RuleTranslator = ReturnType<typeof useRuleWords>
