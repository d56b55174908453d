import { withWords } from '../../ui/page-words.ts'
import { adminSignInEn } from '../../ui/words/admin-sign-in-en.ts'
import { adminSignInZhCN } from '../../ui/words/admin-sign-in-zh-CN.ts'

export const useAuthWords = withWords(adminSignInEn, adminSignInZhCN)

/** Adds to a warning the names of the API keys that are revoked when their creator, `name`, loses admin access. */
export const withRevokedKeys = (
  tAuth: ReturnType<typeof useAuthWords>,
  warning: string,
  name: string,
  keys: readonly string[],
) => (keys.length > 0 ? tAuth('teammate.revoke_keys', { warning, name, keys: keys.join(', ') }) : warning)
