// Detects links and emoji in message text.
import { safeHref } from './text.ts'

export type TextSegment = { text: string; href?: string }

/** Chinese and Japanese, which have no space after a URL. */
const CJK = '\\u3040-\\u30ff\\u3400-\\u9fff'
/** Spaces, quotes, full-width punctuation, and marks that change the direction of text. */
const END = '\\s<>"\'`\\u061c\\u200e-\\u202e\\u2066-\\u2069\\u3000-\\u303f\\uff00-\\uffef'
/** CJK text is part of a URL only directly after a separator, as in `/item/鞋` or `?q=鞋`. */
const URL_REST = `(?:[/=#_+-][${CJK}][^${END}/?&#]*|[^${END}${CJK}])+`
const EMAIL = '\\w[\\w.+-]{0,63}@(?:[a-z\\d-]{1,63}\\.){1,8}[a-z]{2,24}\\b'
const ADDRESS = new RegExp(
  `\\b(?:(${EMAIL})|(?:https?:/(?=/)|(www)(?=\\.[a-z\\d-]{1,63}\\.[a-z\\d]))${URL_REST})`,
  'gi',
)
const TRAILING = '.,;:!?*_~)]}'

/** Finds the links in a text: `http` and `https` URLs, `www.` addresses and email addresses. */
export function splitLinks(text: string): TextSegment[] {
  const found: TextSegment[] = []
  let end = 0
  for (const { 0: match, 1: email, 2: www, index } of text.matchAll(ADDRESS)) {
    const address = withoutTrailing(match)
    const href = email ? `mailto:${email}` : safeHref(www ? `https://${address}` : address)
    if (!href) continue
    if (index > end) found.push({ text: text.slice(end, index) })
    found.push({ text: address, href })
    end = index + address.length
  }
  if (end < text.length) found.push({ text: text.slice(end) })
  return found
}

/** Removes trailing punctuation, but keeps a `)` that closes a `(` in the address. */
function withoutTrailing(address: string): string {
  let end = address.length
  while (end > 0 && TRAILING.includes(address.charAt(end - 1))) end--
  const body = address.slice(0, end)
  return address[end] === ')' && body.lastIndexOf('(') > body.lastIndexOf(')') ? `${body})` : body
}

const EMOJI_ONLY =
  /^(?:\p{Extended_Pictographic}(?:\p{Emoji_Modifier}|\ufe0f|\u200d\p{Extended_Pictographic})*\s*){1,3}$/u

/** Whether the text is just one to three emoji, which are displayed large. */
export const isEmojiOnly = (text: string) => text.length <= 40 && EMOJI_ONLY.test(text)
