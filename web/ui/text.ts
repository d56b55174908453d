// What people wrote, on its way to the screen. It stays text: nothing here makes markup.

/** Marks that turn the direction of what follows: `evil[RLO]gpj.exe` reads `evilexe.jpg`. */
const DIRECTION_MARKS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
const CONTROL = /[\u0000-\u001f\u007f-\u009f]/g

/** A name of a person or file in one line of ours, with nothing in it that changes how the rest reads. */
export const sanitizeName = (name: string) => name.replace(DIRECTION_MARKS, '').replace(CONTROL, ' ').trim()

/** The beginning of a text that would not end. */
export const truncate = (text: string, max: number) =>
  text.length > max ? `${[...text.slice(0, max)].slice(0, -1).join('')}…` : text

/** A whole address that may stand in a link, or null. */
export function safeHref(address: string): string | null {
  // Most people have no picture, and errors are slow.
  if (!address) return null
  try {
    const url = new URL(address)
    return url.protocol === 'https:' || url.protocol === 'http:' ? url.href : null
  } catch {
    return null
  }
}
