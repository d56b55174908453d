import { withWords } from '../../ui/page-words.ts'
import { teamEn } from '../../ui/words/team-en.ts'
import { teamZhCN } from '../../ui/words/team-zh-CN.ts'

export const useTeamWords = withWords(teamEn, teamZhCN)
