import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { ErrorMessage, SaveIndicator } from '../components/feedback.tsx'
import { CheckboxGroup, SegmentedControl, Switch, TextField } from '../components/form.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { removeAt, replaceAt } from '../list.ts'
import { useAction, useResource, useSite, useUnsavedWarning } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './appearance.css'
import { ColorField } from './color-field.tsx'
import { Preview } from './preview.tsx'
import { type AppearanceSettings, hasValidPrivacyUrl, languageName, withField, withoutEmptyTexts } from './settings.ts'

const PATH = 'appearance'
const TOPICS_MAX = 4

/** How the widget looks. Visitors see it once it is published. */
export function Appearance() {
  const known = useResource<AppearanceSettings>(PATH)
  return (
    <AsyncContent path={PATH} known={known}>
      {published => <Editor published={published} tag={known.tag} />}
    </AsyncContent>
  )
}

function Editor({ published, tag }: { published: AppearanceSettings; tag: string | null }) {
  const say = useWords()
  const site = useSite()
  const [draft, setDraft] = useState<AppearanceSettings | null>(null)
  const [language, setLanguage] = useState(say.language)
  const teams = useResource<SiteResponse<'DeskView', 'teams'>>('desk').value?.teams ?? []
  const { act, problem, state, clear } = useAction()
  const [wasSubmitted, setSubmitted] = useState(false)
  const form = useRef<HTMLDivElement>(null)
  const settings = draft ?? published
  useUnsavedWarning(draft !== null)
  const change = (part: AppearanceSettings) => setDraft({ ...settings, ...part })
  const publish = async () => {
    const isValid = hasValidPrivacyUrl(settings)
    setSubmitted(!isValid)
    if (!isValid) form.current?.querySelector<HTMLElement>('[type=url]')?.focus()
    const isSaved = isValid && (await act(() => site.write('PUT', PATH, withoutEmptyTexts(settings), { tag })))
    if (isSaved) setDraft(null)
    return isSaved
  }
  useLayoutEffect(() => {
    site.saveOpenForm = draft && publish
    return () => {
      site.saveOpenForm = null
    }
  })
  const loadNewer = () => {
    clear()
    setDraft(null)
    void site.load(PATH)
  }
  const isAsked = (name: string) => (settings.fields ?? []).some(field => field.name === name)
  const topics = settings.topics?.[language] ?? []
  const setTopics = (texts: readonly string[]) => change({ topics: { ...settings.topics, [language]: texts } })
  const languages = [...new Set(['en', 'zh-CN', ...Object.keys({ ...settings.greeting, ...settings.topics })])]
  return (
    <div class="edit">
      <div class="edit-form" ref={form}>
        <SectionTitle of={say('nav.appearance')}>
          {draft === null && <SaveIndicator state={state} />}
          <button
            type="button"
            class="btn main small"
            aria-disabled={draft === null || state === 'busy'}
            onClick={() => draft && void publish()}
          >
            {say('look.publish')}
          </button>
        </SectionTitle>
        <ErrorMessage problem={problem} onNewer={loadNewer} />
        <TextField
          label={say('look.name')}
          hint={say('look.name_why')}
          maxLength={60}
          value={settings.name ?? ''}
          onText={name => change({ name })}
        />
        <ColorField color={settings.color ?? ''} onPick={color => change({ color })} />
        <SegmentedControl
          label={say('look.language')}
          value={language}
          options={languages.map(tag => [tag, languageName(tag)] as const)}
          onPick={setLanguage}
        />
        <TextField
          label={say('look.greeting')}
          isLong
          lang={language}
          value={settings.greeting?.[language] ?? ''}
          onText={text => change({ greeting: { ...settings.greeting, [language]: text } })}
        />
        <fieldset class="topics">
          <legend class="label">{say('look.topics')}</legend>
          {topics.map((topic, at) => (
            <div key={at}>
              <input
                class="in"
                lang={language}
                dir="auto"
                aria-label={say('look.topic', { n: at + 1 })}
                value={topic}
                onInput={event => setTopics(replaceAt(topics, at, event.currentTarget.value))}
              />
              <button
                type="button"
                class="ib"
                aria-label={say('do.remove_one', { name: topic || say('look.topic', { n: at + 1 }) })}
                onClick={() => setTopics(removeAt(topics, at))}
              >
                <Icon path={close} size={16} />
              </button>
            </div>
          ))}
          {topics.length < TOPICS_MAX && (
            <button type="button" class="btn bare small" onClick={() => setTopics([...topics, ''])}>
              <Icon path={plus} size={14} />
              {say('look.add_topic')}
            </button>
          )}
        </fieldset>
        <Switch
          label={say('look.ask_name')}
          isOn={isAsked('name')}
          onSwitch={isOn => setDraft(withField(settings, 'name', isOn))}
        />
        <Switch
          label={say('look.ask_email')}
          isOn={isAsked('email')}
          onSwitch={isOn => setDraft(withField(settings, 'email', isOn))}
        />
        <div class="opt">
          <span>{say('look.corner')}</span>
          <SegmentedControl
            label={say('look.corner')}
            value={settings.corner ?? 'right'}
            options={[
              ['left', say('look.left')],
              ['right', say('look.right')],
            ]}
            onPick={corner => change({ corner })}
          />
        </div>
        {teams.length > 0 && (
          <CheckboxGroup
            label={say('look.teams')}
            hint={say('look.teams_why')}
            options={teams.map(({ team, name }) => [team, name] as const)}
            chosen={settings.teams ?? []}
            onChange={chosen => change({ teams: chosen })}
          />
        )}
        <TextField
          label={say('look.privacy')}
          fault={wasSubmitted && !hasValidPrivacyUrl(settings) ? say('look.bad_privacy') : undefined}
          type="url"
          placeholder="https://"
          value={settings.privacy_url ?? ''}
          onText={privacy_url => change({ privacy_url })}
        />
      </div>
      <Preview settings={settings} locale={language} />
    </div>
  )
}
