// Translates a node's reason for refusing a new password. Nodes give the reason only as an English `detail`.
import { ApiError } from '../protocol/api.ts'
import type { ConsoleKey } from '../ui/console-words.ts'

const REASONS = [
  [/password.* 8 /, 'password.invalid_length'],
  [/too common|too easy to guess/, 'password.too_common'],
] as const

/** Returns null if the error is not about the new password. */
export async function passwordProblem(error: unknown): Promise<ConsoleKey | null> {
  if (!(error instanceof ApiError) || error.status !== 422) return null
  const { detail = '' } = await error.problem()
  return REASONS.find(([pattern]) => pattern.test(detail))?.[1] ?? null
}
