import { withWords } from '../../ui/page-words.ts'
import { adminPluginsEn } from '../../ui/words/admin-plugins-en.ts'
import { adminPluginsZhCN } from '../../ui/words/admin-plugins-zh-CN.ts'
import type { AdminKey } from '../words.ts'

export const usePluginWords = withWords<keyof typeof adminPluginsEn, AdminKey>(adminPluginsEn, adminPluginsZhCN)
