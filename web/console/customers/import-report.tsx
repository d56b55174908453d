import { useMemo } from 'preact/hooks'
import { saveFile } from '../../ui/save-file.ts'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { writeCsv } from './csv.ts'
import type { ImportFile, Rejection } from './import-rows.ts'
import { useCustomerWords } from './words.ts'

const PREVIEW_ROWS = 5
const IGNORED_CHARS_MAX = 300
/** The download includes all rejected rows. */
const REJECTED_SHOWN_MAX = 50
const SHARED_SHOWN_MAX = 100

/** The first customers as they will be stored, and the columns that are left out. */
export function ImportPreview({ file: { rows, preview, ignored } }: { file: ImportFile }) {
  const t = useCustomerWords()
  if (rows.length === 0) return null
  const names = truncate(sanitizeName(ignored.join(', ')), IGNORED_CHARS_MAX)
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, so the keyboard must reach it */}
      <section class="import-preview" aria-label={t('import.preview')} tabIndex={0}>
        <table class="preview-table">
          <thead>
            <tr>
              {preview.map(({ title }) => (
                <th key={title}>{title}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, PREVIEW_ROWS).map(({ row, customer }) => (
              <tr key={row}>
                {preview.map(({ title, read }) => (
                  <td key={title} dir="auto">
                    {sanitizeName(read(customer) ?? '')}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      {names && <p class="hint">{t('import.ignored', { names })}</p>}
    </>
  )
}

/** Names the imported rows whose phone number another customer has too. */
export function SharedPhones({ rows }: { rows: readonly number[] }) {
  const t = useCustomerWords()
  if (rows.length === 0) return null
  const shown = [...rows].sort((a, b) => a - b).slice(0, SHARED_SHOWN_MAX)
  const names = [...shown, ...(rows.length > shown.length ? ['…'] : [])].join(', ')
  return <p>{t('import.shared_phones', { n: rows.length, names })}</p>
}

/** The rows that were rejected while reading the file, and those that the server has `refused`. */
export function RejectedRows({ file, refused }: { file: ImportFile; refused: readonly Rejection[] }) {
  const t = useCustomerWords()
  const all = useMemo(() => [...file.rejected, ...refused].sort((a, b) => (a.row ?? 0) - (b.row ?? 0)), [file, refused])
  const [first] = all
  if (!first) return null
  if (first.row === null) {
    return (
      <p class="alert" role="alert">
        {t(first.text, first.placeholders)}
      </p>
    )
  }
  const download = async () => {
    const header = [...file.headers.values(), t('import.row'), t('import.reason')]
    const keys = [...file.headers.keys()]
    const cellsOf = ({ row, cells, text, placeholders }: Rejection) => [
      ...keys.map(key => cells?.[key]),
      row,
      t(text, placeholders),
    ]
    saveFile('rejected-customers.csv', await writeCsv(header, all, cellsOf))
  }
  const title = t('import.rejected', { n: all.length })
  return (
    <div class="import-rejected">
      <b>{title}</b>
      <button type="button" class="btn small" onClick={() => void download()}>
        {t('import.download')}
      </button>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, so the keyboard must reach it */}
      <ul class="import-errors" aria-label={title} tabIndex={0}>
        {all.slice(0, REJECTED_SHOWN_MAX).map(({ row, text, placeholders }) => (
          <li key={row}>
            <b>{t('csv.row', { n: row ?? 0 })}</b> {t(text, placeholders)}
          </li>
        ))}
      </ul>
    </div>
  )
}
