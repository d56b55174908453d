// Decodes a CSV file. Spreadsheets write a byte order mark, or else use the system's code page, which the user chooses.
import type { TableError } from './table.ts'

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

/** The encoding that the menu starts with. `TextDecoder` removes a byte order mark, but does not choose by it. */
export function initialEncoding([first, second]: Uint8Array): Encoding {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}

export function decode(bytes: Uint8Array, encoding: Encoding): string | TableError {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    return { row: null, text: 'csv.wrong_encoding', placeholders: { name: encoding.toUpperCase() } }
  }
}
