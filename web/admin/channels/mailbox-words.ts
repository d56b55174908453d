import { withWords } from '../../ui/page-words.ts'
import { adminMailboxEn } from '../../ui/words/admin-mailbox-en.ts'
import { adminMailboxZhCN } from '../../ui/words/admin-mailbox-zh-CN.ts'

export const useMailboxWords = withWords(adminMailboxEn, adminMailboxZhCN)
