// Finds what somebody typed however it is written: `jose` finds `José`, `ＡＢＣ` finds `abc`. Nodes search messages by the
// same rules (chat/src/text.rs), but here marks that make another letter stay: `か` does not find `が`.

/** Letters that people write in other ways, but that are not made of a letter and a mark. */
const USUAL: Readonly<Record<string, string>> = {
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
  // Phones put it where an apostrophe was typed.
  '’': "'",
}
const UNUSUAL = new RegExp(`[${Object.keys(USUAL).join('')}]`, 'g')
/** A run of blanks, or a character with what belongs to it: marks, and the vowels and ends of Korean syllables. */
const PIECES = /\s+|\S[\p{M}\u1160-\u11ff\uff9e\uff9f]*/gu
/** In Cyrillic, й is a letter of its own, but ё is usually written as е. */
const ACCENTS = /(и\u0306)|[\u0300-\u036f]/g
/** Latin letters without marks and Chinese characters, of which most texts are. They have one form. */
const PLAIN = /^[!-~\u4e00-\u9fff]$/

function foldPiece(piece: string): string {
  if (PLAIN.test(piece)) return piece.toLowerCase()
  if (!piece.trim()) return ' '
  const parts = piece.normalize('NFKD').toLowerCase().replace(ACCENTS, '$1')
  // Whole again, or the beginning of a Korean syllable would be found in every longer one.
  return parts.normalize('NFC').replace(UNUSUAL, letter => USUAL[letter] ?? letter)
}

const fold = (text: string) => text.replace(PIECES, foldPiece)

/** Whether the text holds what was typed. When nothing was typed, every text does. */
export const matchesQuery = (text: string, query: string) => fold(text).includes(fold(query).trim())

/** The text before what was typed, what was typed as the text has it, and the text behind; null: it is not there. */
export function splitAtMatch(text: string, query: string): [before: string, found: string, after: string] | null {
  const sought = fold(query).trim()
  const start = sought ? fold(text).indexOf(sought) : -1
  if (start < 0) return null
  let [from, to, at] = [0, 0, 0]
  for (const piece of text.match(PIECES) ?? []) {
    // A piece is found whole, even if only a part of it was typed.
    if (at < start + sought.length) to += piece.length
    at += foldPiece(piece).length
    if (at <= start) from += piece.length
  }
  return [text.slice(0, from), text.slice(from, to), text.slice(to)]
}
