// Measures a draft against the size limit of a message.
import { TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { byteLength } from '../../ui/sizes.ts'

const COUNTER_FROM_BYTES = 15_000

/**
 * Returns how many characters are left, which is negative above the limit, or null far below it. The limit is in bytes,
 * so the result is an estimate from the text's average bytes per character.
 */
export function remainingChars(text: string): number | null {
  if (text.length * 3 < COUNTER_FROM_BYTES) return null
  const bytes = byteLength(text)
  if (bytes < COUNTER_FROM_BYTES) return null
  const left = ((TEXT_BYTES_MAX - bytes) * text.length) / bytes
  return left < 0 ? Math.floor(left) : Math.ceil(left)
}
