import type { Word } from '../words.ts'

/** Texts for reading CSV files, shared by the admin pages and the console. */
export const importEn = {
  'csv.choose_file': 'Choose a CSV file',
  'csv.encoding': 'Encoding',
  'csv.encoding_hint': 'If the preview looks garbled, try a different encoding.',
  'csv.wrong_encoding':
    "This file isn't encoded as {name}. Choose its encoding above: Excel uses WINDOWS-1252 for Western languages, and GB18030 (GBK) for Simplified Chinese. Or save it as CSV (UTF-8).",
  'csv.row': 'Row {n}',
  'csv.too_large': 'The file is larger than {n} MiB. Split it into smaller files.',
  'csv.workbook': 'This file is a workbook. In your spreadsheet app, save it as CSV (UTF-8), then choose that file.',
  'csv.no_header': 'Required columns are missing. Add a header row with the column names listed above.',
  'csv.empty': 'The file has no rows below the header.',
  'csv.invalid_quote': 'A quotation mark is unclosed or misplaced.',
  'csv.extra_cells': 'This row has more cells than the header. Put quotation marks around text that contains “{name}”.',
  'csv.totals_row': '“{name}” looks like a totals row and was skipped.',
} satisfies Record<string, Word>
