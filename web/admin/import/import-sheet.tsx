import { useEffect, useState } from 'preact/hooks'
import { decode, detectEncoding, ENCODINGS, type Encoding } from '../../ui/import/encoding.ts'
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
  about: AdminKey
  read(text: string, teams: readonly TeamSettings[]): Promise<{ rows: readonly Row[]; faults: readonly ImportError[] }>
  /** What is shown of a row before it is imported. */
  draw(row: Row): readonly [string, string]
  /** Answers what has to be kept of it: a link for a new colleague. */
  write(site: Site, row: Row): Promise<string | null>
  /** Paths that are other ones afterwards. */
  changes: readonly string[]
}

const SHOWN_MAX = 5
const FAULTS_MAX = 50

interface RowError {
  row: number
  text: string
}

/** A file is chosen, looked at, and then imported row by row. */
export function ImportSheet<Row extends NumberedRow>(props: {
  kind: Importer<Row>
  teams: readonly TeamSettings[]
  onClose: () => void
}) {
  const { kind, teams, onClose } = props
  const say = useWords()
  const site = useSite()
  const [bytes, setBytes] = useState<Uint8Array | null>(null)
  const [encoding, setEncoding] = useState<Encoding>('utf-8')
  const [found, setFound] = useState<Awaited<ReturnType<Importer<Row>['read']>> | null>(null)
  const [done, setDone] = useState<number | null>(null)
  const [links, setLinks] = useState<readonly string[]>([])
  const [refused, setRefused] = useState<readonly RowError[]>([])

  useEffect(() => {
    let isWanted = true
    if (bytes) void kind.read(decode(bytes, encoding), teams).then(next => isWanted && setFound(next))
    return () => {
      isWanted = false
    }
  }, [bytes, encoding])

  const choose = async (file: File) => {
    const next = await readTableFile(file)
    if (next instanceof Uint8Array) {
      setEncoding(detectEncoding(next))
      setBytes(next)
    } else {
      setBytes(null)
      setFound({ rows: [], faults: [next] })
    }
  }
  const run = async () => {
    const rows = found?.rows ?? []
    setDone(0)
    for (const [at, row] of rows.entries()) {
      try {
        const link = await kind.write(site, row)
        if (link) setLinks(all => [...all, `${kind.draw(row)[0]}: ${passwordLinkUrl(site, link)}`])
      } catch (error) {
        const { text, detail } = await toProblem(error)
        setRefused(all => [...all, { row: row.row, text: [say(text), detail].filter(Boolean).join(' ') }])
      }
      setDone(at + 1)
    }
    await site.refresh(kind.changes)
  }
  const rows = found?.rows ?? []
  const isRunning = done !== null && done < rows.length
  const isDone = done !== null && !isRunning
  const faults: RowError[] = [
    ...(found?.faults ?? []).map(({ row, text, places }) => ({ row: row ?? 0, text: say(text, places) })),
    ...refused,
  ]
  const canStart = rows.length > 0 && done === null
  return (
    <Sheet
      title={say(kind.title)}
      isWide
      onClose={onClose}
      isChanged={isRunning || links.length > 0}
      staysOpen
      {...((canStart || isRunning) && { save: run, go: say('csv.go', { n: rows.length }) })}
    >
      <p>{say(kind.about)}</p>
      {done === null && (
        <FileDrop label={say('csv.choose')} accept={TABLE_FILE_TYPES} onFile={file => void choose(file)} />
      )}
      {bytes && found && done === null && (
        <>
          <SelectField
            label={say('csv.letters')}
            hint={say('csv.letters_why')}
            value={encoding}
            options={ENCODINGS.map(each => [each, each.toUpperCase()] as const)}
            onPick={setEncoding}
          />
          {rows.length > 0 && (
            <dl class="first-rows">
              {rows.slice(0, SHOWN_MAX).map(row => (
                <div key={row.row}>
                  <dt class="cut" dir="auto">
                    {kind.draw(row)[0]}
                  </dt>
                  <dd class="cut" dir="auto">
                    {kind.draw(row)[1]}
                  </dd>
                </div>
              ))}
            </dl>
          )}
        </>
      )}
      <p role="status">
        {found && done === null && rows.length > 0 && say('csv.found', { n: rows.length })}
        {isRunning && say('csv.progress', { n: done, all: rows.length })}
        {isDone && say('csv.done', { n: rows.length - refused.length })}
      </p>
      <div role="alert">
        {faults.length > 0 && (
          <ul class="faults">
            {faults.slice(0, FAULTS_MAX).map(({ row, text }) => (
              <li key={`${row} ${text}`}>
                {row > 0 && <b>{say('csv.row', { n: row })}</b>} {text}
              </li>
            ))}
            {faults.length > FAULTS_MAX && <li>{say('csv.faults', { n: faults.length })}</li>}
          </ul>
        )}
      </div>
      {isDone && links.length > 0 && (
        <>
          <h3>{say('csv.links')}</h3>
          <p class="hint">{say('csv.links_why')}</p>
          <Code text={links.join('\n')} label={say('csv.links')} />
        </>
      )}
    </Sheet>
  )
}
