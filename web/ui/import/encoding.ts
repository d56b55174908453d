// Detects the encoding of a CSV file. Spreadsheets write a byte order mark, or else use the system's code page.

export const ENCODINGS = [
  'utf-8',
  'utf-16le',
  'utf-16be',
  'gb18030',
  'big5',
  'shift_jis',
  'euc-kr',
  'windows-1251',
  'windows-1252',
] as const
export type Encoding = (typeof ENCODINGS)[number]

const SAMPLE_BYTES = 65_536
/** Korean's byte range overlaps that of Simplified Chinese, so text with fewer characters is ambiguous. */
const KOREAN_CHARACTERS_MIN = 16

const within = (byte: number, first: number, last: number) => byte >= first && byte <= last
const isLetter = (byte = 0) => within(byte | 0x20, 0x61, 0x7a)

/** The byte pairs of punctuation and frequently used characters. On a tie, the earlier encoding wins. */
const COMMON_PAIRS: readonly (readonly [Encoding, (lead: number, trail: number) => boolean])[] = [
  ['euc-kr', (lead, trail) => trail >= 0xa1 && (lead === 0xa1 || within(lead, 0xb0, 0xc8))],
  ['gb18030', (lead, trail) => trail >= 0xa1 && (within(lead, 0xa1, 0xa3) || within(lead, 0xb0, 0xd7))],
  ['big5', lead => lead === 0xa1 || within(lead, 0xa4, 0xc6)],
  ['shift_jis', lead => within(lead, 0x81, 0x83) || within(lead, 0x88, 0x98)],
]

export function detectEncoding(bytes: Uint8Array): Encoding {
  const [first, second] = bytes
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  if (first === 0xfe && second === 0xff) return 'utf-16be'
  // In UTF-16, Latin letters, commas and line breaks contain a zero byte. Other encodings have at most one stray zero.
  const zeros = [0, 0]
  bytes.subarray(0, SAMPLE_BYTES).forEach((byte, at) => {
    if (byte === 0) zeros[at % 2] = (zeros[at % 2] ?? 0) + 1
  })
  const [even = 0, odd = 0] = zeros
  if (even + odd > 1) return odd >= even ? 'utf-16le' : 'utf-16be'
  if (canDecode(bytes, 'utf-8')) return 'utf-8'

  const start = bytes.findIndex(byte => byte >= 0x80)
  const sample = bytes.subarray(start, start + SAMPLE_BYTES)
  let best: Encoding = isCyrillic(sample) ? 'windows-1251' : 'windows-1252'
  let bestScore = 0
  for (const [encoding, isCommon] of COMMON_PAIRS) {
    const score = scorePairs(sample, isCommon, bytes[start - 1])
    const isEnough = encoding !== 'euc-kr' || score >= KOREAN_CHARACTERS_MIN
    if (score > bestScore && isEnough && canDecode(bytes, encoding)) [best, bestScore] = [encoding, score]
  }
  return best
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

/** Counts the common two-byte characters, minus all others. `byteBefore` precedes the sample. */
function scorePairs(sample: Uint8Array, isCommon: (lead: number, trail: number) => boolean, byteBefore = 0): number {
  let score = 0
  let lastPairEnd = -1
  for (let at = 0; at < sample.length; at++) {
    const lead = sample[at] ?? 0
    if (lead < 0x80) continue
    const trail = sample[at + 1] ?? 0
    const next = sample[at + 2] ?? 0
    const isAlone = lastPairEnd !== at && next < 0x80
    // An accented letter or a curly quote in Western text also forms a valid pair with the byte after it.
    const isWestern = isAlone && (trail < 0x80 || (isLetter(sample[at - 1] ?? byteBefore) && isLetter(next)))
    score += isCommon(lead, trail) && !isWestern ? 1 : -1
    lastPairEnd = ++at + 1
  }
  return score
}

/** Cyrillic words consist of high bytes only, whereas accented letters rarely come in runs of three. */
function isCyrillic(sample: Uint8Array): boolean {
  let score = 0
  let run = 0
  for (const byte of [...sample, 0]) {
    if (byte >= 0xc0) run++
    else {
      score += run >= 3 ? run : -run
      run = 0
    }
  }
  return score > 0
}
