// What can be said of a text before it is sent.
import { TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { byteLength } from '../../ui/sizes.ts'

const COUNT_FROM = 15_000

/**
 * How many characters there is room for, below 0 how many are too many; null while it is not worth a word. People count
 * characters, nodes count bytes: it goes by how many bytes a character of this text has.
 */
export function remainingChars(text: string): number | null {
  if (text.length * 3 < COUNT_FROM) return null
  const bytes = byteLength(text)
  if (bytes < COUNT_FROM) return null
  const left = ((TEXT_BYTES_MAX - bytes) * text.length) / bytes
  return left < 0 ? Math.floor(left) : Math.ceil(left)
}
