// Keeps text as text in a spreadsheet, by putting an apostrophe before it. Imports remove that apostrophe again.

/** Spreadsheets run a cell that starts like this as a formula. */
const FORMULA = /^(?:[ "]*[=+\-@＝＋－＠]|[\t\r\n])/
/** In many regions Excel splits lines at semicolons and ignores our quotes, so a cell can also start inside a text. */
const INNER_FORMULA = /[;\t\r\n](?='*[ "]*[=+\-@＝＋－＠])/g
const INNER_GUARD = /([;\t\r\n])'(?='*[ "]*[=+\-@＝＋－＠])/g
/** The letters that a spreadsheet accepts in a number, date or time. */
const VALUE_WORDS =
  /(?:jan|feb|m[aä]r|apr|ma[iy]|ju[nl]|aug|sep|o[ck]t|nov|de[cz])\p{L}*|[ap]m|\d[et](?=[\d+-])|[年月日时分秒]/giu

/** Whether a spreadsheet may convert the text, such as `007`, `1/2`, `Mar 5`, `$5` or `true`. */
function looksLikeValue(text: string): boolean {
  if (/^\s*(?:true|false)\s*$/i.test(text)) return true
  return /\p{Nd}/u.test(text) && !/\p{L}/u.test(text.replace(VALUE_WORDS, ''))
}

/** A text that only looks guarded gets a guard too, so that it keeps its own apostrophes. */
function needsGuard(text: string): boolean {
  const bare = text.replace(/^'+/, '')
  return FORMULA.test(bare) || looksLikeValue(bare)
}

export function guardCell(text: string): string {
  return `${needsGuard(text) ? "'" : ''}${text.replace(INNER_FORMULA, "$&'")}`
}

export function unguardCell(cell: string): string {
  const text = cell.replace(INNER_GUARD, '$1')
  return text.startsWith("'") && needsGuard(text) ? text.slice(1) : text
}
