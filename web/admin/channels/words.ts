import { withWords } from '../../ui/page-words.ts'
import { adminChannelsEn } from '../../ui/words/admin-channels-en.ts'
import { adminChannelsZhCN } from '../../ui/words/admin-channels-zh-CN.ts'

export const useChannelWords = withWords(adminChannelsEn, adminChannelsZhCN)
