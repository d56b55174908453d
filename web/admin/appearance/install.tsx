import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { check, clock, mail } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { timeFormats } from '../../ui/times.ts'
import { Code } from '../components/code.tsx'
import { ErrorMessage, SaveIndicator } from '../components/feedback.tsx'
import { SegmentedControl, TextField } from '../components/form.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useFingerprint } from '../encryption/use-fingerprint.ts'
import { useAction, useResource, useSite, useUnsavedWarning } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './appearance.css'
import type { AppearanceSettings } from './settings.ts'
import { chatLink, npmInstallCommand, SNIPPETS } from './snippets.ts'

const POLL_MS = 2000
const PATH = 'appearance'

/** Shows the install code, and detects when a page has loaded the widget. */
export function Install() {
  const t = useWords()
  const site = useSite()
  const [kind, setKind] = useState<keyof typeof SNIPPETS>('html')
  const resource = useResource<AppearanceSettings>(PATH)
  const node = site.api.nodes[0] ?? ''
  const snippet = SNIPPETS[kind](node, site.account.site, useFingerprint())
  const command = kind === 'npm' ? npmInstallCommand(node) : ''
  const description = t(kind === 'npm' ? 'install.npm_description' : 'install.description')
  const body = encodeURIComponent([description, command, snippet].filter(Boolean).join('\n\n'))
  return (
    <>
      <p class="description">{description}</p>
      <SegmentedControl
        label={t('install.method')}
        value={kind}
        options={[
          ['html', 'HTML'],
          ['tag', t('install.script_tag')],
          ['npm', 'npm'],
        ]}
        onPick={setKind}
      />
      {command && <Code text={command} label="npm install" />}
      <Code text={snippet} label={t('install.title')} />
      <p class="save-row">
        <a class="btn small" href={`mailto:?subject=${encodeURIComponent(t('install.email_subject'))}&body=${body}`}>
          <Icon path={mail} size={14} />
          {t('install.send_to_developer')}
        </a>
      </p>
      <LastSeenPage />
      <AsyncContent path={PATH} resource={resource}>
        {settings => <Origins key={settings.origins?.join()} settings={settings} etag={resource.etag} />}
      </AsyncContent>
    </>
  )
}

/** The page that most recently loaded the widget. */
function LastSeenPage() {
  const t = useWords()
  const site = useSite()
  const path = `${PATH}/pages`
  const { value } = useResource<SiteResponse<'EmbeddingPagesView'>>(path)
  useEffect(() => {
    const timer = setInterval(() => document.hidden || void site.load(path), POLL_MS)
    return () => clearInterval(timer)
  }, [site])
  const newest = value?.pages[0]
  return (
    <div class={`install-status ${newest ? 'is-installed' : ''}`} role="status">
      <Icon path={newest ? check : clock} />
      <span>
        <b>{t(newest ? 'install.detected' : 'install.not_detected')}</b>
        <span class="truncate" dir="auto">
          {newest
            ? `${newest.url ?? t('install.unknown_page')} · ${timeFormats(t.locale).ago(newest.at_ms, t('now'))}`
            : t('install.not_detected_hint')}
        </span>
      </span>
      <a
        class="btn small"
        href={chatLink(site.api.nodes[0] ?? '', site.account.site)}
        target="_blank"
        rel="noopener noreferrer"
      >
        {t('install.try_chat')}
      </a>
    </div>
  )
}

function Origins({ settings, etag }: { settings: AppearanceSettings; etag: string | null }) {
  const t = useWords()
  const site = useSite()
  const initial = (settings.origins ?? []).join('\n')
  const [text, setText] = useState(initial)
  const { act, problem, state, clear } = useAction()
  const isInvalid = problem?.detail.startsWith('origins:')
  useUnsavedWarning(text !== initial)
  const save = () => {
    const origins = text.split(/[\s,，]+/).filter(Boolean)
    return act(() => site.write('PUT', PATH, { origins }, { etag }))
  }
  return (
    <form
      class="plain-form"
      onSubmit={event => {
        event.preventDefault()
        void save()
      }}
    >
      <TextField
        label={t('install.origins')}
        hint={t('install.origins_hint')}
        error={isInvalid ? t('install.invalid_origin') : undefined}
        isMultiline
        placeholder="https://shop.example"
        value={text}
        onText={next => {
          clear()
          setText(next)
        }}
      />
      <ErrorMessage problem={isInvalid ? null : problem} />
      <p class="save-row">
        <button type="submit" class="btn" aria-disabled={text === initial}>
          {t('action.save')}
        </button>
        {text === initial && <SaveIndicator state={state} />}
      </p>
    </form>
  )
}
