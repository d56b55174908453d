// Reads a chosen file, unless it is too large or is not text.
import type { TableError } from './table.ts'

const FILE_MIB_MAX = 32
/** The first bytes of .xlsx, .ods and .numbers files (ZIP), and of .xls files. */
const WORKBOOK_SIGNATURES = [
  [0x50, 0x4b, 0x03, 0x04],
  [0xd0, 0xcf, 0x11, 0xe0],
]

/** For the `accept` attribute. Workbooks can be chosen too, so that the user learns how to convert them. */
export const TABLE_FILE_TYPES = '.csv,.tsv,.txt,.xlsx,.xls,text/csv,text/plain'

export async function readTableFile(file: Blob): Promise<Uint8Array | TableError> {
  if (file.size > FILE_MIB_MAX * 2 ** 20) return { row: null, text: 'csv.too_large', placeholders: { n: FILE_MIB_MAX } }
  const bytes = new Uint8Array(await file.arrayBuffer())
  const isWorkbook = WORKBOOK_SIGNATURES.some(signature => signature.every((byte, at) => bytes[at] === byte))
  return isWorkbook ? { row: null, text: 'csv.workbook' } : bytes
}
