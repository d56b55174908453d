import { withWords } from '../../ui/page-words.ts'
import { adminExperimentsEn } from '../../ui/words/admin-experiments-en.ts'
import { adminExperimentsZhCN } from '../../ui/words/admin-experiments-zh-CN.ts'
import type { AdminKey } from '../words.ts'

export const useExperimentWords = withWords<keyof typeof adminExperimentsEn, AdminKey>(
  adminExperimentsEn,
  adminExperimentsZhCN,
)
