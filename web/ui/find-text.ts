// Text search that ignores case, accents and width: `jose` finds `José`, and `ＡＢＣ` finds `abc`. Nodes use the same
// rules for messages (chat/src/text.rs), but this keeps marks that form a different letter: `か` does not find `が`.

/** Replacements for letters that do not decompose into a base letter and a mark. */
const REPLACEMENTS: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  þ: 'th',
  ø: 'o',
  đ: 'd',
  ð: 'd',
  ł: 'l',
  ı: 'i',
  ς: 'σ',
  // Phone keyboards type this for an apostrophe.
  '’': "'",
}
const REPLACEABLE = new RegExp(`[${Object.keys(REPLACEMENTS).join('')}]`, 'g')
/** Matches a run of white space, or a character with its combining marks or Korean vowel and final jamo. */
const PIECES = /\s+|\S[\p{M}\u1160-\u11ff\uff9e\uff9f]*/gu
/** In Cyrillic, й is a letter of its own, but ё is usually written as е. */
const ACCENTS = /(и\u0306)|[\u0300-\u036f]/g
/** ASCII and Chinese characters make up most text, and need no normalization. */
const PLAIN = /^[!-~\u4e00-\u9fff]$/

function foldPiece(piece: string): string {
  if (PLAIN.test(piece)) return piece.toLowerCase()
  if (!piece.trim()) return ' '
  const parts = piece.normalize('NFKD').toLowerCase().replace(ACCENTS, '$1')
  // Recompose, or the start of a Korean syllable would match every longer syllable.
  return parts.normalize('NFC').replace(REPLACEABLE, letter => REPLACEMENTS[letter] ?? letter)
}

const fold = (text: string) => text.replace(PIECES, foldPiece)

/** Whether a node takes two names for the same one, so that saving one would replace the other. */
export const isSameName = (one: string, other: string) => fold(one).trim() === fold(other).trim()

/** Returns whether the text contains the query. An empty query matches every text. */
export const matchesQuery = (text: string, query: string) => fold(text).includes(fold(query).trim())

/** Splits the original text into the parts before, at and after the first match. Returns null if there is no match. */
export function splitAtMatch(text: string, query: string): [before: string, found: string, after: string] | null {
  const needle = fold(query).trim()
  const start = needle ? fold(text).indexOf(needle) : -1
  if (start < 0) return null
  let [from, to, at] = [0, 0, 0]
  for (const piece of text.match(PIECES) ?? []) {
    // A piece is included in full, even if the query matches only part of it.
    if (at < start + needle.length) to += piece.length
    at += foldPiece(piece).length
    if (at <= start) from += piece.length
  }
  return [text.slice(0, from), text.slice(from, to), text.slice(to)]
}
