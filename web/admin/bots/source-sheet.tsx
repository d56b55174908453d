import { useState } from 'preact/hooks'
import { Warning } from '../../ui/warning.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { isTaken, suggestName, withScheme } from './bot.ts'
import { Preview, Warnings } from './import-preview.tsx'
import { changedSettings, overlaps } from './source.ts'
import type { Source, SourcePreview } from './types.ts'
import { VisibilityField } from './visibility-field.tsx'

export const SOURCES_PATH = 'knowledge-sources'
export const sourcePath = (name: string) => `${SOURCES_PATH}/${encodeURIComponent(name)}`

/** What the form shows for the node's defaults. */
const NEW_SOURCE = {
  name: '',
  url: '',
  prefixes: [],
  refresh_h: 24,
  headings: true,
  on: true,
  discover: true,
  robots: true,
}

interface Props {
  source: Source | null
  all: readonly Source[]
  onClose: () => void
}

/** The form of a knowledge source, with a preview of its first pages. */
export function SourceSheet({ source, all, onClose }: Props) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState(() => {
    const { name, url, prefixes, refresh_h, headings, on, discover = false, robots = false } = source ?? NEW_SOURCE
    const visibility = source?.visibility ?? 'bots'
    return {
      name,
      url,
      prefixes: prefixes.join('\n'),
      hours: String(refresh_h),
      headings,
      on,
      visibility,
      discover,
      robots,
    }
  })
  const [draft, setDraft] = useState(initial)
  const [read, setRead] = useState<{ key: string; preview: SourcePreview | null } | null>(null)
  const { act, problem, state } = useAction()
  const change = (part: Partial<typeof draft>) => setDraft({ ...draft, ...part })
  const { headings, on, visibility, discover, robots } = draft
  const changesVisibility = visibility !== initial.visibility
  const url = withScheme(draft.url)
  const host = /\/\/(?:www\.)?([^/:?#]+)/.exec(url)?.[1] ?? ''
  const taken = all.map(each => each.name)
  const defaultName = suggestName(/[a-z0-9]/i.test(host) ? host : 'website', taken)
  const name = draft.name || defaultName
  const prefixes = draft.prefixes.split(/\s+/).filter(Boolean)
  const duplicate = all.find(each => each.name !== source?.name && overlaps(each, { url, prefixes, discover }))
  // A preview applies only to the settings with which it was read.
  const scope = { url, prefixes, ...changedSettings({ headings, discover, robots }, initial) }
  const key = JSON.stringify(scope)
  const preview = read?.key === key ? read.preview : null
  const loadPreview = async () => {
    const path = `${sourcePath(source?.name ?? defaultName)}?dry_run=true`
    setRead({ key, preview: (await slowRequest<Source>(site, 'PUT', path, scope)).preview })
  }
  const body = {
    ...scope,
    ...changedSettings({ on, visibility }, initial),
    ...(draft.hours !== initial.hours && { refresh_h: Number(draft.hours) }),
  }
  const found = preview && t(preview.more_pages ? 'sources.found_so_far' : 'sources.found', { n: preview.pages })
  const messages = preview ? [...preview.errors, ...preview.warnings] : []
  return (
    <Sheet
      title={source?.name ?? t('sources.new')}
      isWide
      onClose={onClose}
      isChanged={draft !== initial}
      save={() => site.write('PUT', sourcePath(name), body)}
    >
      <TextField
        label={t('sources.url')}
        hint={t('sources.url_hint')}
        inputMode="url"
        required
        maxLength={512}
        placeholder="shop.example"
        value={draft.url}
        onText={url => change({ url })}
      />
      {duplicate && <Warning>{t('sources.duplicate', { name: duplicate.name })}</Warning>}
      <Switch
        label={t('sources.discover')}
        hint={t('sources.discover_hint')}
        isOn={discover}
        onSwitch={discover => change({ discover })}
      />
      <Switch
        label={t('sources.robots')}
        hint={t('sources.robots_hint')}
        isOn={robots}
        onSwitch={robots => change({ robots })}
      />
      <TextField
        label={t('sources.prefixes')}
        hint={t('sources.prefixes_hint')}
        isMultiline
        rows={2}
        placeholder="/help/"
        value={draft.prefixes}
        onText={prefixes => change({ prefixes })}
      />
      <div class="two-columns">
        <TextField
          label={t('common.name')}
          hint={t('common.invalid_name')}
          error={!source && isTaken(draft.name, taken) ? t('common.name_taken') : undefined}
          placeholder={defaultName}
          maxLength={64}
          pattern="[A-Za-z0-9._\-]+"
          disabled={source !== null}
          value={draft.name}
          onText={name => change({ name })}
        />
        <TextField
          label={t('sources.hours')}
          type="number"
          required
          min={1}
          max={720}
          value={draft.hours}
          onText={hours => change({ hours })}
        />
      </div>
      <VisibilityField value={visibility} onPick={visibility => change({ visibility })} />
      {source && changesVisibility && <Warning>{t('visibility.source_warning')}</Warning>}
      <Switch
        label={t('sources.headings')}
        hint={t('sources.headings_hint')}
        isOn={headings}
        onSwitch={headings => change({ headings })}
      />
      <Switch label={t('bots.enabled')} isOn={on} onSwitch={on => change({ on })} />
      <p class="button-row">
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void act(loadPreview)}>
          {t('sources.preview')}
        </button>
        <span role="status">{state === 'busy' ? t('sources.starting') : found}</span>
      </p>
      <ErrorMessage problem={problem} text="error.preview_failed" />
      {messages.length > 0 && <Warnings warnings={messages} />}
      {preview && <Preview preview={preview.entries} entries={preview.entries.length} />}
    </Sheet>
  )
}
