import { withWords } from '../../ui/page-words.ts'
import { adminEncryptionEn } from '../../ui/words/admin-encryption-en.ts'
import { adminEncryptionZhCN } from '../../ui/words/admin-encryption-zh-CN.ts'
import type { AdminKey } from '../words.ts'

export const useEncryptionWords = withWords<keyof typeof adminEncryptionEn, AdminKey>(
  adminEncryptionEn,
  adminEncryptionZhCN,
)
