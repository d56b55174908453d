import { withWords } from '../../ui/page-words.ts'
import { adminEmailEn } from '../../ui/words/admin-email-en.ts'
import { adminEmailZhCN } from '../../ui/words/admin-email-zh-CN.ts'
import type { AdminKey } from '../words.ts'

export const useEmailWords = withWords<keyof typeof adminEmailEn, AdminKey>(adminEmailEn, adminEmailZhCN)
