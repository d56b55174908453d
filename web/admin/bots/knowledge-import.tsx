import { useEffect, useState } from 'preact/hooks'
import { Alert } from '../../ui/alert.tsx'
import { FileDrop } from '../../ui/import/file-drop.tsx'
import { saveFile } from '../../ui/save-file.ts'
import { Warning } from '../../ui/warning.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { type Problem, toProblem } from '../site/problem.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { titleOf } from './bot.ts'
import { Preview, Warnings } from './import-preview.tsx'
import type { Bots, ImportResult } from './types.ts'
import type { Visibility } from './visibility.ts'
import { visibilityOptions } from './visibility-field.tsx'

const FILE_MIB_MAX = 16
const TYPING_PAUSE_MS = 700
const DOCUMENT_NAME = /\.(md|markdown|txt|html?|pdf|docx)$/i
const FILE_TYPES = '.csv,.tsv,.txt,.xlsx,.json,.jsonl,.md,.markdown,.html,.htm,.pdf,.docx'

/** Imports a file. The server reads it twice: first as a dry run for the preview, then for real. */
export function KnowledgeImport({ onClose }: { onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const bots = useResource<Bots>('bots').value?.bots ?? []
  const [file, setFile] = useState<File | null>(null)
  const [bot, setBot] = useState('')
  const [visibility, setVisibility] = useState<Visibility | ''>('')
  const [headings, setHeadings] = useState(true)
  const [replaces, setReplaces] = useState(false)
  const [address, setAddress] = useState('')
  const [result, setResult] = useState<ImportResult | null>(null)
  const [problem, setProblem] = useState<Problem | null>(null)
  const [stage, setStage] = useState<'preview' | 'importing' | 'done'>('preview')
  const isTooLarge = file !== null && file.size > FILE_MIB_MAX * 2 ** 20
  const baseUrl = /^https?:\/\/[\w.-]+(:\d+)?(\/|$)/.test(address) ? address : ''
  const send = (chosen: File, isDryRun: boolean) => {
    const query = new URLSearchParams({
      file: chosen.name,
      dry_run: String(isDryRun),
      ...(replaces && { mode: 'replace' }),
      ...(!headings && { headings: 'false' }),
      ...(bot && { bot }),
      ...(visibility && { visibility }),
      ...(baseUrl && { base_url: baseUrl }),
    })
    return slowRequest<ImportResult>(site, 'PUT', `knowledge?${query}`, chosen)
  }
  useEffect(() => {
    let isCurrent = true
    setResult(null)
    setProblem(null)
    const read = () => {
      if (file && !isTooLarge)
        send(file, true).then(
          preview => isCurrent && setResult(preview),
          async error => isCurrent && setProblem(await toProblem(error)),
        )
    }
    // Each preview uploads the file, so it waits until the address is typed.
    const timer = baseUrl ? setTimeout(read, TYPING_PAUSE_MS) : void read()
    return () => {
      clearTimeout(timer)
      isCurrent = false
    }
  }, [file, bot, headings, baseUrl, replaces, visibility])
  const run = async (chosen: File) => {
    setStage('importing')
    try {
      setResult(await send(chosen, false))
      setStage('done')
    } catch (error) {
      setStage('preview')
      throw error
    } finally {
      // A failed import may have saved some entries.
      await site.refresh(['knowledge'])
    }
  }
  const status = () => {
    if (stage === 'importing') return t('knowledge.importing')
    if (!result) return file && !isTooLarge && !problem && t('knowledge.reading')
    const { entries: n, added, changed } = result
    return t(stage === 'done' ? 'knowledge.imported' : 'knowledge.found', { n, added, changed })
  }
  return (
    <Sheet
      title={t('knowledge.import')}
      isWide
      onClose={onClose}
      isChanged={stage === 'importing'}
      staysOpen
      {...(file && result?.entries && stage !== 'done'
        ? { save: () => run(file), submitLabel: t('knowledge.import_submit', { n: result.entries }) }
        : {})}
    >
      {stage === 'preview' && (
        <>
          <p>{t('knowledge.import_hint')}</p>
          <FileDrop label={t('knowledge.choose_file')} accept={FILE_TYPES} onFile={setFile} />
          {!result && (
            <button
              type="button"
              class="btn ghost small align-start"
              onClick={() => saveFile('knowledge-base.csv', `\uFEFF${t('knowledge.sample_csv')}`, 'text/csv')}
            >
              {t('knowledge.download_sample')}
            </button>
          )}
          <SelectField
            label={t('knowledge.visibility')}
            hint={t(`visibility.${visibility || 'keep'}_hint`)}
            value={visibility}
            options={[['', t('visibility.keep')], ...visibilityOptions(t)]}
            onPick={setVisibility}
          />
          {visibility && visibility !== 'agents' && <Warning>{t('visibility.import_warning')}</Warning>}
          {file && DOCUMENT_NAME.test(file.name) && (
            <>
              <Switch
                label={t('sources.headings')}
                hint={t('sources.headings_hint')}
                isOn={headings}
                onSwitch={setHeadings}
              />
              <TextField
                label={t('knowledge.base_url')}
                hint={t('knowledge.base_url_hint')}
                type="url"
                maxLength={512}
                value={address}
                onText={setAddress}
              />
            </>
          )}
          {file && (
            <Switch
              label={t('knowledge.overwrite')}
              hint={t('knowledge.overwrite_hint')}
              isOn={replaces}
              onSwitch={setReplaces}
            />
          )}
          {bots.length > 1 && (
            <SelectField
              label={t('knowledge.bots')}
              value={bot}
              options={[['', t('knowledge.all_bots')], ...bots.map(each => [each.name, titleOf(each)] as const)]}
              onPick={setBot}
            />
          )}
        </>
      )}
      <p role="status" class="label">
        {status()}
      </p>
      <Alert text={isTooLarge ? t('knowledge.file_too_large', { n: FILE_MIB_MAX }) : null} />
      <ErrorMessage problem={problem} text="knowledge.unreadable" />
      {result && result.warnings.length > 0 && <Warnings warnings={result.warnings} />}
      {result && stage === 'preview' && <Preview preview={result.preview} entries={result.entries} />}
    </Sheet>
  )
}
