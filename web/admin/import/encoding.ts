// Which letters a file was saved in. Spreadsheets do not say: some write a mark, others use what their system uses.

export const ENCODINGS = ['utf-8', 'utf-16le', 'utf-16be', 'gb18030', 'windows-1252'] as const
export type Encoding = (typeof ENCODINGS)[number]

const SAMPLE_BYTES = 65_536
/** First bytes of the Chinese characters and marks that people use; other pairs are rather Western letters side by side. */
const isCommon = (byte: number) => (byte >= 0xa1 && byte <= 0xa3) || (byte >= 0xb0 && byte <= 0xd7)
const isLetter = (byte = 0) => (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a

export function detectEncoding(bytes: Uint8Array): Encoding {
  const [first, second] = bytes
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  if (first === 0xfe && second === 0xff) return 'utf-16be'
  // Latin letters, commas and line ends have an empty byte in UTF-16, and no other encoding has one.
  const empty = [0, 0]
  bytes.subarray(0, SAMPLE_BYTES).forEach((byte, at) => {
    if (byte === 0) empty[at % 2] = (empty[at % 2] ?? 0) + 1
  })
  const [even = 0, odd = 0] = empty
  if (even + odd > 0) return odd >= even ? 'utf-16le' : 'utf-16be'
  if (canDecode(bytes, 'utf-8')) return 'utf-8'
  return canDecode(bytes, 'gb18030') && isChinese(bytes) ? 'gb18030' : 'windows-1252'
}

export const decode = (bytes: Uint8Array, encoding: Encoding): string =>
  new TextDecoder(encoding).decode(bytes).replace(/^\ufeff/, '')

function canDecode(bytes: Uint8Array, encoding: Encoding): boolean {
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}

/** Chinese characters are two bytes each and stand in rows; Western letters with accents stand alone between others. */
function isChinese(bytes: Uint8Array): boolean {
  let votes = 0
  for (let at = 0; at < bytes.length; ) {
    if ((bytes[at] ?? 0) < 0x80) {
      at++
      continue
    }
    const begin = at
    while ((bytes[at] ?? 0) >= 0x80) at++
    const run = bytes.subarray(begin, at)
    const pairs = run.filter((_, place) => place % 2 === 0)
    const isWithinWord = run.length === 2 && isLetter(bytes[begin - 1]) && isLetter(bytes[at])
    votes += run.length % 2 === 0 && !isWithinWord && pairs.every(isCommon) ? run.length : -1
  }
  return votes > 0
}
