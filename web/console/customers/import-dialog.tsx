import { useEffect, useMemo, useState } from 'preact/hooks'
import type { AttributeView } from '../../api/types.ts'
import { decode, ENCODINGS, type Encoding, initialEncoding } from '../../ui/import/encoding.ts'
import { readTableFile, TABLE_FILE_TYPES } from '../../ui/import/file.ts'
import { FileDrop } from '../../ui/import/file-drop.tsx'
import type { Mapping } from '../../ui/import/table.ts'
import { useStore } from '../../ui/store.ts'
import { useScreen } from '../use-screen.ts'
import { Dialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { type Problem, toProblem } from '../visitor/use-action.ts'
import { fetchAttributes } from './customer.ts'
import { ColumnMapping } from './import-mapping.tsx'
import { ImportPreview, RejectedRows, SharedPhones } from './import-report.tsx'
import { failedFile, type ImportFile, keyOf, readCustomers } from './import-rows.ts'
import { Importer } from './importer.ts'
import { useCustomerWords } from './words.ts'

/** Previews a CSV file, and imports it with a progress bar. */
export function ImportDialog({ onClose }: { onClose: () => void }) {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const { file, lastFile, added, encoding, isReading, problem: readProblem, choose, map, setEncoding } = useImportFile()
  const importer = useMemo(() => new Importer(api, file?.rows ?? [], added), [api, file])
  const { status, processed, rejected, sharedPhones, problem } = useStore(importer)
  const { isRunning } = importer
  const all = file?.rows.length ?? 0
  useEffect(() => {
    const warn = (event: Event) => importer.isRunning && event.preventDefault()
    addEventListener('beforeunload', warn)
    return () => {
      importer.stop()
      removeEventListener('beforeunload', warn)
    }
  }, [importer])
  const messages = {
    ready: isReading ? t('import.reading') : all > 0 && t('import.ready', { n: all }),
    running: null,
    retrying: t('import.retrying'),
    stopped: t('import.stopped', { n: processed, all }),
    done: t('import.done', { n: processed - rejected.length }),
  }
  const stopOrClose = () => (importer.isRunning ? importer.stop() : onClose())
  return (
    <Dialog title={t('import.title')} isWide onClose={stopOrClose}>
      <div class="form import-form">
        {status === 'ready' && (
          <>
            <p>{t('import.description')}</p>
            <FileDrop label={t('csv.choose_file')} accept={TABLE_FILE_TYPES} onFile={choose} />
            {encoding && <EncodingField value={encoding} onChange={setEncoding} />}
            {lastFile && <ColumnMapping file={lastFile} onMap={map} />}
            {file && <ImportPreview file={file} />}
          </>
        )}
        {isRunning && (
          <label class="transfer-progress numeric">
            {t('import.progress', { n: processed, all })}
            <progress value={processed} max={all} />
          </label>
        )}
        <p role="status">{messages[status]}</p>
        <ProblemAlert problem={problem ?? readProblem} />
        <SharedPhones rows={sharedPhones} />
        {file && <RejectedRows file={file} refused={rejected} />}
      </div>
      <p class="form-actions import-actions">
        {/* The same button in every status, so that it keeps the focus. */}
        {all > 0 && (
          <button
            type="button"
            class={isRunning ? 'btn' : 'btn primary'}
            onClick={() => (isRunning || status === 'done' ? stopOrClose() : void importer.run())}
          >
            {isRunning && t('import.stop')}
            {status === 'ready' && t('import.start', { n: all })}
            {status === 'stopped' && t('import.resume')}
            {status === 'done' && t('import.finish')}
          </button>
        )}
      </p>
    </Dialog>
  )
}

interface Source {
  bytes: Uint8Array
  encoding: Encoding
  mapping: Mapping
  /** The attributes that the import will create, if a column is still mapped to them. */
  added: readonly AttributeView[]
}

/** Reads the chosen file, and reads it again when the encoding or the mapping changes. */
function useImportFile() {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const [source, setSource] = useState<Source | null>(null)
  const [read, setRead] = useState<{ source: Source | null; file: ImportFile } | null>(null)
  const [problem, setProblem] = useState<Problem | null>(null)
  const fail = (error: unknown) => toProblem(error).then(setProblem)
  useEffect(() => {
    if (!source) return
    let isWanted = true
    const { bytes, encoding, mapping, added } = source
    setProblem(null)
    const text = decode(bytes, encoding)
    if (typeof text !== 'string') {
      setRead({ source, file: failedFile(text) })
      return
    }
    fetchAttributes(api)
      .then(attributes => readCustomers(text, [...attributes, ...added], t, mapping))
      .then(file => isWanted && setRead({ source, file }), fail)
    return () => {
      isWanted = false
    }
  }, [source])
  const choose = (chosen: File) =>
    readTableFile(chosen).then(bytes => {
      const isRead = bytes instanceof Uint8Array
      setSource(isRead ? { bytes, encoding: initialEncoding(bytes), mapping: new Map(), added: [] } : null)
      setRead(isRead ? null : { source: null, file: failedFile(bytes) })
    }, fail)
  const map = (index: number, key: string | null, attribute?: AttributeView) => {
    if (!source) return
    const others = [...source.mapping].map(([at, other]) => [at, other === key ? null : other] as const)
    const added = attribute ? [...source.added, attribute] : source.added
    setSource({ ...source, mapping: new Map(others).set(index, key), added })
  }
  const file = read?.source === source ? read.file : null
  return {
    file,
    /** The mapping stays while the file is read again, so that it keeps the focus. */
    lastFile: read?.file,
    added: source?.added.filter(attribute => file?.headers.has(keyOf(attribute))) ?? [],
    problem,
    encoding: source?.encoding,
    isReading: source !== null && !file && !problem,
    choose,
    map,
    setEncoding: (encoding: Encoding) => setSource(source && { ...source, encoding }),
  }
}

function EncodingField({ value, onChange }: { value: Encoding; onChange: (encoding: Encoding) => void }) {
  const t = useCustomerWords()
  return (
    <label class="import-encoding">
      <span class="label">{t('csv.encoding')}</span>
      <select class="input" value={value} onChange={event => onChange(event.currentTarget.value as Encoding)}>
        {ENCODINGS.map(encoding => (
          <option key={encoding} value={encoding}>
            {encoding.toUpperCase()}
          </option>
        ))}
      </select>
      <span class="hint">{t('csv.encoding_hint')}</span>
    </label>
  )
}
