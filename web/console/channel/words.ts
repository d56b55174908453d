import { withWords } from '../../ui/page-words.ts'
import { channelsEn } from '../../ui/words/channels-en.ts'
import { channelsZhCN } from '../../ui/words/channels-zh-CN.ts'

export const useChannelWords = withWords(channelsEn, channelsZhCN)
