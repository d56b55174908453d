// Links and emoji in what people wrote.
import { safeHref } from './text.ts'

export type TextSegment = { text: string; href?: string }

const ADDRESS = /\bhttps?:\/\/[^\s<>"'`\u3000-\u303f\uff00-\uffef\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]+/gi
const TRAILING = '.,;:!?*_~)]}'

/** Finds the links in a text. Only `http` and `https` become one. */
export function splitLinks(text: string): TextSegment[] {
  const found: TextSegment[] = []
  let end = 0
  for (const match of text.matchAll(ADDRESS)) {
    const address = withoutTrailing(match[0])
    const href = safeHref(address)
    if (!href) continue
    if (match.index > end) found.push({ text: text.slice(end, match.index) })
    found.push({ text: address, href })
    end = match.index + address.length
  }
  if (end < text.length) found.push({ text: text.slice(end) })
  return found
}

/** Takes off the sentence's own signs, but leaves `)` where the address has its `(`. */
function withoutTrailing(address: string): string {
  let end = address.length
  while (end > 0 && TRAILING.includes(address.charAt(end - 1))) end--
  const body = address.slice(0, end)
  return address[end] === ')' && body.lastIndexOf('(') > body.lastIndexOf(')') ? `${body})` : body
}

const EMOJI_ONLY =
  /^(?:\p{Extended_Pictographic}(?:\p{Emoji_Modifier}|\ufe0f|\u200d\p{Extended_Pictographic})*\s*){1,3}$/u

/** One to three emoji and nothing else: drawn large. */
export const isEmojiOnly = (text: string) => text.length <= 40 && EMOJI_ONLY.test(text)
