import { useEffect, useMemo, useState } from 'preact/hooks'
import { decode, detectEncoding, ENCODINGS, type Encoding } from '../../ui/import/encoding.ts'
import { readTableFile, TABLE_FILE_TYPES } from '../../ui/import/file.ts'
import { FileDrop } from '../../ui/import/file-drop.tsx'
import { useStore } from '../../ui/store.ts'
import { useScreen } from '../use-screen.ts'
import { Dialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { type Problem, toProblem } from '../visitor/use-action.ts'
import { fetchAttributes } from './customer.ts'
import { ImportPreview, RejectedRows } from './import-report.tsx'
import { failedFile, type ImportFile, readCustomers } from './import-rows.ts'
import { Importer } from './importer.ts'
import { useCustomerWords } from './words.ts'

/** Previews a CSV file, and imports it with a progress bar. */
export function ImportDialog({ onClose }: { onClose: () => void }) {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const { file, encoding, isReading, problem: readProblem, choose, setEncoding } = useImportFile()
  const importer = useMemo(() => new Importer(api, file?.rows ?? []), [api, file])
  const { status, processed, rejected, problem } = useStore(importer)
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

/** Reads the chosen file, and reads it again when another encoding is chosen. */
function useImportFile() {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const [source, setSource] = useState<{ bytes: Uint8Array; encoding: Encoding } | null>(null)
  const [file, setFile] = useState<ImportFile | null>(null)
  const [problem, setProblem] = useState<Problem | null>(null)
  const fail = (error: unknown) => toProblem(error).then(setProblem)
  useEffect(() => {
    if (!source) return
    let isWanted = true
    setFile(null)
    setProblem(null)
    fetchAttributes(api)
      .then(attributes => readCustomers(decode(source.bytes, source.encoding), attributes, t))
      .then(read => isWanted && setFile(read), fail)
    return () => {
      isWanted = false
    }
  }, [source])
  const choose = (chosen: File) =>
    readTableFile(chosen).then(bytes => {
      const isRead = bytes instanceof Uint8Array
      setSource(isRead ? { bytes, encoding: detectEncoding(bytes) } : null)
      setFile(isRead ? null : failedFile(bytes))
    }, fail)
  return {
    file,
    problem,
    encoding: source?.encoding,
    isReading: source !== null && !file && !problem,
    choose,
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
