import { useEffect, useState } from 'preact/hooks'
import { decode, ENCODINGS, type Encoding, initialEncoding } from '../../ui/import/encoding.ts'
import { readTableFile, TABLE_FILE_TYPES } from '../../ui/import/file.ts'
import { FileDrop } from '../../ui/import/file-drop.tsx'
import { Code } from '../components/code.tsx'
import { SelectField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { passwordLinkUrl, type TeamSettings } from '../people/people-data.ts'
import { toProblem } from '../site/problem.ts'
import type { Site } from '../site/site.ts'
import { useSite } from '../site/use-site.ts'
import { type AdminKey, useWords } from '../words.ts'
import '../../ui/import/import.css'
import type { TableError } from '../../ui/import/table.ts'

export type ImportError = TableError<AdminKey>

interface NumberedRow {
  row: number
}

export interface Importer<Row extends NumberedRow> {
  title: AdminKey
  description: AdminKey
  read(text: string, teams: readonly TeamSettings[]): Promise<{ rows: readonly Row[]; errors: readonly ImportError[] }>
  /** The two columns that the preview shows for a row. */
  preview(row: Row): readonly [string, string]
  /** Imports a row. Returns the password link of a new teammate, or null. */
  write(site: Site, row: Row): Promise<string | null>
  /** The API paths to reload after the import. */
  changes: readonly string[]
}

const SHOWN_MAX = 5
const ERRORS_MAX = 50

interface RowError {
  row: number
  text: string
}

/** Lets the user choose a file, previews it, and then imports it row by row. */
export function ImportSheet<Row extends NumberedRow>(props: {
  importer: Importer<Row>
  teams: readonly TeamSettings[]
  onClose: () => void
}) {
  const { importer, teams, onClose } = props
  const t = useWords()
  const site = useSite()
  const [bytes, setBytes] = useState<Uint8Array | null>(null)
  const [encoding, setEncoding] = useState<Encoding>('utf-8')
  const [parsed, setParsed] = useState<Awaited<ReturnType<Importer<Row>['read']>> | null>(null)
  const [processedCount, setProcessedCount] = useState<number | null>(null)
  const [links, setLinks] = useState<readonly string[]>([])
  const [rejected, setRejected] = useState<readonly RowError[]>([])

  useEffect(() => {
    if (!bytes) return
    let isCurrent = true
    const text = decode(bytes, encoding)
    if (typeof text === 'string') void importer.read(text, teams).then(next => isCurrent && setParsed(next))
    else setParsed({ rows: [], errors: [text] })
    return () => {
      isCurrent = false
    }
  }, [bytes, encoding])

  const choose = async (file: File) => {
    const next = await readTableFile(file)
    if (next instanceof Uint8Array) {
      setEncoding(initialEncoding(next))
      setBytes(next)
    } else {
      setBytes(null)
      setParsed({ rows: [], errors: [next] })
    }
  }
  const run = async () => {
    const rows = parsed?.rows ?? []
    setProcessedCount(0)
    for (const [index, row] of rows.entries()) {
      try {
        const link = await importer.write(site, row)
        if (link) setLinks(all => [...all, `${importer.preview(row)[0]}: ${passwordLinkUrl(site, link)}`])
      } catch (error) {
        const { text, detail } = await toProblem(error)
        setRejected(all => [...all, { row: row.row, text: [t(text), detail].filter(Boolean).join(' ') }])
      }
      setProcessedCount(index + 1)
    }
    await site.refresh(importer.changes)
  }
  const rows = parsed?.rows ?? []
  const isRunning = processedCount !== null && processedCount < rows.length
  const isDone = processedCount !== null && !isRunning
  const errors: RowError[] = [
    ...(parsed?.errors ?? []).map(({ row, text, placeholders }) => ({ row: row ?? 0, text: t(text, placeholders) })),
    ...rejected,
  ]
  const canStart = rows.length > 0 && processedCount === null
  return (
    <Sheet
      title={t(importer.title)}
      isWide
      onClose={onClose}
      isChanged={isRunning || links.length > 0}
      staysOpen
      {...((canStart || isRunning) && { save: run, submitLabel: t('csv.submit', { n: rows.length }) })}
    >
      <p>{t(importer.description)}</p>
      {processedCount === null && (
        <FileDrop label={t('csv.choose_file')} accept={TABLE_FILE_TYPES} onFile={file => void choose(file)} />
      )}
      {bytes && parsed && processedCount === null && (
        <>
          <SelectField
            label={t('csv.encoding')}
            hint={t('csv.encoding_hint')}
            value={encoding}
            options={ENCODINGS.map(each => [each, each.toUpperCase()] as const)}
            onPick={setEncoding}
          />
          {rows.length > 0 && (
            <dl class="preview-rows">
              {rows.slice(0, SHOWN_MAX).map(row => (
                <div key={row.row}>
                  <dt class="truncate" dir="auto">
                    {importer.preview(row)[0]}
                  </dt>
                  <dd class="truncate" dir="auto">
                    {importer.preview(row)[1]}
                  </dd>
                </div>
              ))}
            </dl>
          )}
        </>
      )}
      <p role="status">
        {parsed && processedCount === null && rows.length > 0 && t('csv.ready_count', { n: rows.length })}
        {isRunning && t('csv.progress', { n: processedCount, all: rows.length })}
        {isDone && t('csv.done', { n: rows.length - rejected.length })}
      </p>
      <div role="alert">
        {errors.length > 0 && (
          <ul class="import-errors">
            {errors.slice(0, ERRORS_MAX).map(({ row, text }) => (
              <li key={`${row} ${text}`}>
                {row > 0 && <b>{t('csv.row', { n: row })}</b>} {text}
              </li>
            ))}
            {errors.length > ERRORS_MAX && <li>{t('csv.error_count', { n: errors.length })}</li>}
          </ul>
        )}
      </div>
      {isDone && links.length > 0 && (
        <>
          <h3>{t('csv.links')}</h3>
          <p class="hint">{t('csv.links_hint')}</p>
          <Code text={links.join('\n')} label={t('csv.links')} />
        </>
      )}
    </Sheet>
  )
}
