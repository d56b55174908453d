// Sanitizes user text for display. Nothing here produces markup.

/** Marks that change the direction of the following text: `evil[RLO]gpj.exe` is displayed as `evilexe.jpg`. */
const DIRECTION_MARKS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g
// biome-ignore lint/suspicious/noControlCharactersInRegex: it is meant to match control characters
const CONTROL = /[\u0000-\u001f\u007f-\u009f]/g

/** Makes the name of a person or file safe to show inline, by removing direction marks and control characters. */
export const sanitizeName = (name: string) => name.replace(DIRECTION_MARKS, '').replace(CONTROL, ' ').trim()

/** Shortens a text to `max` characters, including the ellipsis. */
export const truncate = (text: string, max: number) =>
  text.length > max ? `${[...text.slice(0, max)].slice(0, -1).join('')}…` : text

/** Returns the absolute URL if it is safe to use in a link, or else null. */
export function safeHref(address: string): string | null {
  // Most people have no picture, so avoid the cost of an exception for an empty URL.
  if (!address) return null
  try {
    const url = new URL(address)
    return url.protocol === 'https:' || url.protocol === 'http:' ? url.href : null
  } catch {
    return null
  }
}
