import { useEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { bubble } from '../../ui/action-icons.ts'
import { brandOf } from '../../ui/brand.ts'
import { Icon } from '../../ui/icon.tsx'
import { localized } from '../../ui/locale.ts'
import { currentTheme } from '../../ui/theme.ts'
import { SegmentedControl } from '../components/form.tsx'
import type { PreviewOptions } from '../preview/options.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type AppearanceSettings, DEFAULT_OFFSET, withoutEmptyTexts } from './settings.ts'

export type PreviewScreen = PreviewOptions['screen'] | 'bubble'
const SCREENS = ['home', 'form', 'talk', 'closed', 'bubble'] as const

interface Props {
  /** `logo` is an absolute URL. */
  settings: AppearanceSettings
  locale: string
  screen: PreviewScreen
  onScreen: (screen: PreviewScreen) => void
}

type PublicAgents = SiteResponse<'Agents'>
const AVATARS_MAX = 3

/** Renders the real widget with the unpublished settings. */
export function Preview({ settings, locale, screen, onScreen }: Props) {
  const t = useWords()
  const frame = useRef<HTMLIFrameElement>(null)
  const [isReady, setReady] = useState(false)
  const [theme, setTheme] = useState<PreviewOptions['theme']>(currentTheme)
  const teams = useResource<SiteResponse<'DeskView', 'teams'>>('desk').value?.teams ?? []
  const people = useResource<PublicAgents>('agents').value?.agents ?? []
  const agents = people
    .filter(({ display_name, suspended }) => display_name && !suspended)
    .slice(0, AVATARS_MAX)
    .map(({ agent, display_name = null, picture = null }) => ({
      agent,
      name: display_name,
      picture: picture && new URL(`..${picture}`, location.href).href,
    }))
  useEffect(() => {
    const onMessage = ({ source }: MessageEvent) => source === frame.current?.contentWindow && setReady(true)
    addEventListener('message', onMessage)
    return () => removeEventListener('message', onMessage)
  }, [])
  const appearance = withoutEmptyTexts(settings)
  const options: PreviewOptions = {
    kind: 'preview',
    screen: screen === 'bubble' ? 'home' : screen,
    theme,
    locale,
    appearance: appearance as PreviewOptions['appearance'],
    canChooseTeam: (settings.teams?.length ?? 0) > 1,
    teams: teams.filter(({ team }) => settings.teams?.includes(team)),
    agents,
    said: [t('appearance.sample_question'), t('appearance.sample_answer')],
  }
  const text = JSON.stringify(options)
  useEffect(() => {
    if (isReady) frame.current?.contentWindow?.postMessage(JSON.parse(text), location.origin)
  }, [isReady, text])
  const label = localized(appearance.label, locale)
  const brand = brandOf(settings.color ?? '', theme)
  return (
    <section class="preview" aria-label={t('appearance.preview')}>
      <div class="preview-controls">
        <SegmentedControl
          label={t('appearance.screen')}
          value={screen}
          options={SCREENS.map(each => [each, t(`appearance.${each}`)] as const)}
          onPick={onScreen}
        />
        <SegmentedControl
          label={t('appearance.theme')}
          value={theme}
          options={[
            ['light', t('appearance.light')],
            ['dark', t('appearance.dark')],
          ]}
          onPick={setTheme}
        />
      </div>
      <iframe
        ref={frame}
        src="preview/"
        title={t('appearance.preview')}
        data-theme={theme}
        hidden={screen === 'bubble'}
      />
      {screen === 'bubble' && (
        <div class="sample-page" data-theme={theme} role="img" aria-label={t('appearance.bubble')}>
          <span
            class="sample-bubble"
            lang={locale}
            style={{
              [settings.corner ?? 'right']: `min(${settings.offset_x ?? DEFAULT_OFFSET}px, 100% - 56px)`,
              bottom: `min(${settings.offset_y ?? DEFAULT_OFFSET}px, 100% - 56px)`,
              ...(brand && { background: brand.brand, color: brand.onBrand }),
            }}
          >
            <Icon path={bubble} />
            {label && <span dir="auto">{label}</span>}
          </span>
        </div>
      )}
    </section>
  )
}
