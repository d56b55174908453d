import { useEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { down } from '../../ui/action-icons.ts'
import { brandOf } from '../../ui/brand.ts'
import { Icon } from '../../ui/icon.tsx'
import { currentTheme } from '../../ui/theme.ts'
import { SegmentedControl } from '../components/form.tsx'
import type { PreviewOptions } from '../preview/options.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type AppearanceSettings, toWidgetAppearance } from './settings.ts'

interface Props {
  settings: AppearanceSettings
  locale: string
}

type PublicAgents = SiteResponse<'Agents'>
const FACES_MAX = 3

/** The real widget, with what is being edited. */
export function Preview({ settings, locale }: Props) {
  const say = useWords()
  const frame = useRef<HTMLIFrameElement>(null)
  const [isReady, setReady] = useState(false)
  const [screen, setScreen] = useState<PreviewOptions['screen']>('home')
  const [theme, setTheme] = useState<PreviewOptions['theme']>(currentTheme)
  const teams = useResource<SiteResponse<'DeskView', 'teams'>>('desk').value?.teams ?? []
  const people = useResource<PublicAgents>('agents').value?.agents ?? []
  const agents = people
    .filter(({ display_name, suspended }) => display_name && !suspended)
    .slice(0, FACES_MAX)
    .map(({ agent, display_name = null, picture = null }) => ({
      agent,
      name: display_name,
      picture: picture && new URL(`..${picture}`, location.href).href,
    }))
  useEffect(() => {
    const hear = ({ source }: MessageEvent) => source === frame.current?.contentWindow && setReady(true)
    addEventListener('message', hear)
    return () => removeEventListener('message', hear)
  }, [])
  const told: PreviewOptions = {
    kind: 'preview',
    screen,
    theme,
    locale,
    appearance: toWidgetAppearance(settings),
    teams: teams.filter(({ team }) => !settings.teams?.length || settings.teams.includes(team)),
    agents,
    said: [say('look.visitor_says'), say('look.agent_says')],
  }
  const text = JSON.stringify(told)
  useEffect(() => {
    if (isReady) frame.current?.contentWindow?.postMessage(JSON.parse(text), location.origin)
  }, [isReady, text])
  const brand = brandOf(settings.color ?? '', theme)
  return (
    <section class="see" aria-label={say('look.preview')}>
      <div class="see-what">
        <SegmentedControl
          label={say('look.screen')}
          value={screen}
          options={[
            ['home', say('look.home')],
            ['talk', say('look.talk')],
            ['closed', say('look.closed')],
          ]}
          onPick={setScreen}
        />
        <SegmentedControl
          label={say('look.theme')}
          value={theme}
          options={[
            ['light', say('look.light')],
            ['dark', say('look.dark')],
          ]}
          onPick={setTheme}
        />
      </div>
      <iframe ref={frame} src="preview/" title={say('look.preview')} data-theme={theme} />
      <span
        class={`bubble ${settings.corner === 'left' ? 'at-start' : ''}`}
        style={brand ? { background: brand.brand, color: brand.onBrand } : {}}
        aria-hidden="true"
      >
        <Icon path={down} />
      </span>
    </section>
  )
}
