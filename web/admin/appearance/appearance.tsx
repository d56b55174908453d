import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { replacing } from '../../api/patch.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import { resolveUrl } from '../../protocol/api.ts'
import { ErrorMessage, SaveIndicator } from '../components/feedback.tsx'
import { CheckboxGroup, Switch, TextField } from '../components/form.tsx'
import { AsyncContent, PageActions } from '../components/section.tsx'
import { allOrNothing } from '../site/all-or-nothing.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useResource, useSite, useUnsavedWarning } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './appearance.css'
import { BubbleFields } from './bubble-fields.tsx'
import { ColorField } from './color-field.tsx'
import { FormFields } from './form-fields.tsx'
import { GreetingFields } from './greeting-fields.tsx'
import { HelpCenterLink } from './help-center-link.tsx'
import { type LogoChange, LogoField } from './logo-field.tsx'
import { Preview, type PreviewScreen } from './preview.tsx'
import { type AppearanceSettings, hasValidPrivacyUrl, withoutEmptyTexts } from './settings.ts'

const PATH = 'appearance'

/** The editor for the widget's appearance. Visitors see changes after they are published. */
export function Appearance() {
  const resource = useResource<AppearanceSettings>(PATH)
  return (
    <AsyncContent path={PATH} resource={resource}>
      {published => <Editor published={published} etag={resource.etag} />}
    </AsyncContent>
  )
}

function Editor({ published, etag }: { published: AppearanceSettings; etag: string | null }) {
  const t = useWords()
  const site = useSite()
  const [draft, setDraft] = useState<AppearanceSettings | null>(null)
  const [logo, setLogo] = useState<LogoChange | null>(null)
  const [language, setLanguage] = useState(t.language)
  const [screen, setScreen] = useState<PreviewScreen>('home')
  const teams = useResource<SiteResponse<'DeskView', 'teams'>>('desk').value?.teams ?? []
  const { act, problem, state, clear } = useAction()
  const [wasSubmitted, setSubmitted] = useState(false)
  const form = useRef<HTMLDivElement>(null)
  const settings = draft ?? published
  const logoUrl = logo ? logo.url : resolveUrl(site.api.nodes[0], published.logo)
  const isChanged = draft !== null || logo !== null
  useUnsavedWarning(isChanged)
  const change = (part: AppearanceSettings) => setDraft({ ...settings, ...part })
  const discard = () => {
    setDraft(null)
    setLogo(null)
  }
  const save = async () => {
    const next = withoutEmptyTexts(settings)
    await allOrNothing(site, [PATH], async undo => {
      await site.write('PUT', PATH, replacing(published, next), { etag, changes: [] })
      undo('PUT', PATH, replacing(next, published))
      // The logo is saved last, because the previous file cannot be restored.
      if (logo) await slowRequest(site, 'PUT', `${PATH}/logo`, logo.file)
    })
    discard()
  }
  const publish = async () => {
    const invalid = form.current?.querySelector<HTMLInputElement>(
      hasValidPrivacyUrl(settings) ? 'input:invalid, textarea:invalid' : '[type=url]',
    )
    setSubmitted(Boolean(invalid))
    invalid?.focus()
    return !invalid && act(save)
  }
  useLayoutEffect(() => {
    site.saveOpenForm = isChanged ? publish : null
    return () => {
      site.saveOpenForm = null
    }
  })
  const loadLatest = () => {
    clear()
    discard()
    void site.load(PATH)
  }
  const editor = { settings, language, change }
  return (
    <div class="editor">
      <div class="editor-form" ref={form}>
        <PageActions>
          {!isChanged && <SaveIndicator state={state} />}
          <button
            type="button"
            class="btn primary small"
            aria-disabled={!isChanged || state === 'busy'}
            onClick={() => isChanged && void publish()}
          >
            {t('appearance.publish')}
          </button>
          <ErrorMessage problem={problem} onLoadLatest={loadLatest} />
        </PageActions>
        <section onFocusIn={() => (screen === 'bubble' || screen === 'form') && setScreen('home')}>
          <TextField
            label={t('appearance.name')}
            hint={t('appearance.name_hint')}
            maxBytes={128}
            value={settings.name ?? ''}
            onText={name => change({ name })}
          />
          <LogoField url={logoUrl} onChange={setLogo} />
          <ColorField color={settings.color ?? ''} onPick={color => change({ color })} />
          <GreetingFields {...editor} onLanguage={setLanguage} />
          <Switch
            label={t('appearance.suggestions')}
            hint={t('appearance.suggestions_hint')}
            isOn={settings.suggestions === true}
            onSwitch={suggestions => change({ suggestions })}
          />
          <Switch
            label={t('appearance.typing_preview')}
            hint={t('appearance.typing_preview_hint')}
            isOn={settings.typing_preview === true}
            onSwitch={typing_preview => change({ typing_preview })}
          />
          <Switch
            label={t('help_center.title')}
            hint={t('help_center.hint')}
            isOn={settings.help_center === true}
            onSwitch={help_center => change({ help_center })}
          />
          {published.help_center && (
            <p>
              <HelpCenterLink />
            </p>
          )}
          <Switch
            label={t('appearance.show_teammates')}
            isOn={!settings.hide_agents}
            onSwitch={isOn => change({ hide_agents: !isOn })}
          />
          <Switch
            label={t('appearance.branding')}
            isOn={!settings.hide_branding}
            onSwitch={isOn => change({ hide_branding: !isOn })}
          />
        </section>
        <section onFocusIn={() => setScreen('bubble')}>
          <h2>{t('appearance.bubble')}</h2>
          <BubbleFields {...editor} />
        </section>
        <section onFocusIn={() => setScreen('form')}>
          <h2>{t('appearance.form_title')}</h2>
          <FormFields {...editor} />
          {teams.length > 0 && (
            <CheckboxGroup
              label={t('appearance.teams')}
              hint={t('appearance.teams_hint')}
              options={teams.map(({ team, name }) => [team, name] as const)}
              chosen={settings.teams ?? []}
              onChange={chosen => change({ teams: chosen })}
            />
          )}
          <TextField
            label={t('appearance.privacy')}
            error={wasSubmitted && !hasValidPrivacyUrl(settings) ? t('appearance.invalid_privacy') : undefined}
            type="url"
            maxBytes={1024}
            placeholder="https://"
            value={settings.privacy_url ?? ''}
            onText={privacy_url => change({ privacy_url })}
          />
        </section>
      </div>
      <Preview settings={{ ...settings, logo: logoUrl }} locale={language} screen={screen} onScreen={setScreen} />
    </div>
  )
}
