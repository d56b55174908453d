import { useEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { down } from '../../ui/action-icons.ts'
import { brandOf } from '../../ui/brand.ts'
import { Icon } from '../../ui/icon.tsx'
import { shownTheme } from '../../ui/theme.ts'
import { Segments } from '../parts/form.tsx'
import type { Previewed } from '../preview/previewed.ts'
import { useKnown } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type AppearanceSettings, shownAs } from './settings.ts'

interface Props {
  settings: AppearanceSettings
  locale: string
}

type Colleagues = SiteResponse<'Agents'>
const FACES_MAX = 3

/** The real widget, with what is being edited. */
export function Preview({ settings, locale }: Props) {
  const say = useWords()
  const frame = useRef<HTMLIFrameElement>(null)
  const [isReady, setReady] = useState(false)
  const [screen, setScreen] = useState<Previewed['screen']>('home')
  const [theme, setTheme] = useState<Previewed['theme']>(shownTheme)
  const teams = useKnown<SiteResponse<'DeskView', 'teams'>>('desk').value?.teams ?? []
  const people = useKnown<Colleagues>('agents').value?.agents ?? []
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
  const told: Previewed = {
    kind: 'preview',
    screen,
    theme,
    locale,
    appearance: shownAs(settings),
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
        <Segments
          label={say('look.screen')}
          value={screen}
          options={[
            ['home', say('look.home')],
            ['talk', say('look.talk')],
            ['closed', say('look.closed')],
          ]}
          onPick={setScreen}
        />
        <Segments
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
