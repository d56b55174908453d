import { withWords } from '../../ui/page-words.ts'
import { encryptionEn } from '../../ui/words/encryption-en.ts'
import { encryptionZhCN } from '../../ui/words/encryption-zh-CN.ts'

export const useEncryptionWords = withWords(encryptionEn, encryptionZhCN)
