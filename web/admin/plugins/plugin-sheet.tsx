import { useState } from 'preact/hooks'
import { replacing } from '../../api/patch.ts'
import { Alert } from '../../ui/alert.tsx'
import { FileDrop } from '../../ui/import/file-drop.tsx'
import { isTaken, suggestName } from '../bots/bot.ts'
import { CheckboxGroup, Collapsible, SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { EVENT_KINDS } from '../integrations/event-kinds.ts'
import { allOrNothing } from '../site/all-or-nothing.ts'
import { PartlySaved } from '../site/problem.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useSite } from '../site/use-site.ts'
import { PairFields } from './pair-fields.tsx'
import { allowsPublicHttp, bodyOf, draftOf, type Plugin, type PluginDraft, parseHosts, pluginPath } from './plugin.ts'
import { downloadSample, type Sample, sampleDraft } from './samples.ts'
import { usePluginWords } from './words.ts'

const MODULE_MIB_MAX = 1

interface Props {
  plugin: Plugin | null
  /** Provides the module and settings of a new plug-in. */
  sample: Sample | null
  others: readonly Plugin[]
  onClose: () => void
}

/** Adds a plug-in, or changes its module and settings. */
export function PluginSheet({ plugin, sample, others, onClose }: Props) {
  const t = usePluginWords()
  const site = useSite()
  const [initial] = useState(() => (sample ? sampleDraft(sample) : draftOf(plugin)))
  const [draft, setDraft] = useState(initial)
  const [file, setFile] = useState<File | null>(null)
  const [fileError, setFileError] = useState<string | null>(null)
  const exists = plugin !== null
  const change = (part: Partial<PluginDraft>) => setDraft({ ...draft, ...part })
  const taken = others.map(({ name }) => name)
  const nameOf = ({ name }: File) => suggestName(name.replace(/\.wasm$/i, ''), taken)
  const choose = (chosen: File) => {
    setFile(chosen)
    setFileError(chosen.size > MODULE_MIB_MAX * 2 ** 20 ? t('knowledge.file_too_large', { n: MODULE_MIB_MAX }) : null)
    const isSuggested = !exists && draft.name === (file ? nameOf(file) : '')
    change({ name: isSuggested ? nameOf(chosen) : draft.name })
  }
  const save = async () => {
    const module = sample ? await downloadSample(sample) : file
    const error = sample ? (module ? null : t('error.unreachable')) : exists || file ? fileError : t('plugin.no_file')
    setFileError(error)
    if (error) return false
    const path = pluginPath(draft.name)
    const body = bodyOf(draft, plugin?.secrets ?? [])
    return allOrNothing(site, ['plugins', path], async undo => {
      if (module) await slowRequest(site, 'PUT', `${path}/module`, new Blob([module], { type: 'application/wasm' }))
      if (!exists) undo('DELETE', path)
      return site.api.write('PUT', path, { ...body, config: replacing(plugin?.config, body.config) }).catch(cause => {
        // The node does not keep a module that was replaced.
        throw exists && module ? new PartlySaved(cause) : cause
      })
    })
  }
  return (
    <Sheet title={plugin?.name ?? t('plugins.new')} isWide onClose={onClose} save={save} isChanged={draft !== initial}>
      {!sample && (
        <FileDrop label={t(plugin ? 'plugin.replace' : 'plugin.choose_file')} accept=".wasm" onFile={choose} />
      )}
      {plugin ? (
        <ModuleSummary {...plugin.module} />
      ) : (
        <TextField
          label={t('common.name')}
          hint={t('common.invalid_name')}
          error={!exists && isTaken(draft.name, taken) ? t('common.name_taken') : undefined}
          required
          maxLength={64}
          pattern="[\p{L}\p{N}._\-]+"
          disabled={exists}
          value={draft.name}
          onText={name => change({ name })}
        />
      )}
      <SettingFields savedHosts={plugin?.hosts ?? []} draft={draft} change={change} />
      <Alert text={fileError} />
    </Sheet>
  )
}

function ModuleSummary({ bytes, sha256, uploaded_ms }: Plugin['module']) {
  const t = usePluginWords()
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'short' }).format(uploaded_ms)
  return <p class="hint">{t('plugin.module', { size: Math.ceil(bytes / 1024), hash: sha256.slice(0, 12), time })}</p>
}

interface FieldsProps {
  savedHosts: readonly string[]
  draft: PluginDraft
  change: (part: Partial<PluginDraft>) => void
}

function SettingFields({ savedHosts, draft, change }: FieldsProps) {
  const t = usePluginWords()
  return (
    <>
      <Switch
        label={t('plugins.filter')}
        hint={t('plugin.filter_hint')}
        isOn={draft.filter}
        onSwitch={filter => change({ filter })}
      />
      {draft.filter && (
        <SelectField
          label={t('plugin.on_error')}
          value={draft.on_filter_error}
          options={(['reject', 'pass'] as const).map(choice => [choice, t(`plugin.${choice}`)] as const)}
          onPick={on_filter_error => change({ on_filter_error })}
        />
      )}
      <TextField
        label={t('plugin.hosts')}
        hint={t('plugin.hosts_hint')}
        placeholder="api.example.com"
        value={draft.hosts}
        onText={hosts => change({ hosts })}
      />
      <p role="status" class="hint http-warning">
        {allowsPublicHttp(draft.hosts) ? t('plugin.hosts_http') : null}
      </p>
      <PairFields kind="config" pairs={draft.config} onChange={config => change({ config })} />
      <PairFields
        kind="secrets"
        hasNewHost={parseHosts(draft.hosts).some(host => !savedHosts.includes(host))}
        pairs={draft.secrets}
        onChange={secrets => change({ secrets })}
      />
      <Collapsible title={t('webhook.events')} isOpen={draft.events.length > 0}>
        <CheckboxGroup
          label={t('plugin.events')}
          options={EVENT_KINDS.filter(kind => kind !== 'question').map(kind => [kind, kind] as const)}
          chosen={draft.events}
          onChange={events => change({ events })}
        />
        <TextField
          label={t('webhook.retry_period')}
          type="number"
          required
          min={0}
          max={168}
          step="any"
          value={draft.retryHours}
          onText={retryHours => change({ retryHours })}
        />
      </Collapsible>
    </>
  )
}
