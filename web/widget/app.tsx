import { Fragment } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ChatActions } from '../protocol/actions.ts'
import type { HostActions, HostState } from '../protocol/host.ts'
import '../ui/tokens.css'
import '../ui/ui.css'
import { brandOf } from '../ui/brand.ts'
import { lazy } from '../ui/lazy.tsx'
import { useStore } from '../ui/store.ts'
import { setTranslator } from '../ui/translator.ts'
import { loadTranslator, type Translator } from '../ui/words.ts'
import { agentName } from './agent-name.ts'
import { Panel, type Screen } from './panel.tsx'
import './widget.css'

const ProactiveCard = lazy(() => import('./card.tsx').then(file => file.ProactiveCard))

interface AppOptions {
  chat: ChatActions
  host: HostActions
  first?: Screen | undefined
  /** Those of the host's language; without them nothing is shown until they are loaded. */
  words?: Translator
}

/** Everything of the widget that is not the bubble: the panel, or a card above the bubble. */
export function App({ chat, host, first, words }: AppOptions) {
  const state = useStore(chat)
  const page = useStore(host)
  const say = useLoadedTranslator(page.locale, words)
  useColors(page.theme, state.site.appearance.color)
  useEffect(() => {
    if (!say) return
    host.setBubbleLabels(say('bubble.open'), say('bubble.close'))
    document.title = say('talk.title', { name: agentName(null, state.site, say) })
  }, [say, host, state.site])
  if (!say) return null
  setTranslator(say)
  const isCard = page.view !== 'open' && state.card !== null
  return (
    <Fragment key={say.language}>
      {isCard && state.card && (
        <ProactiveCard card={state.card} chat={chat} host={host} isSeen={page.view === 'card'} />
      )}
      <Panel state={state} chat={chat} host={host} page={page} first={first} isHidden={isCard} />
    </Fragment>
  )
}

function useLoadedTranslator(locale: string, first: Translator | undefined): Translator | null {
  const [say, setSpoken] = useState<Translator | null>(() => first ?? null)
  const [loaded, setLoaded] = useState(first ? locale : null)
  useEffect(() => {
    if (loaded === locale) return
    let isWanted = true
    loadTranslator(locale).then(next => {
      if (!isWanted) return
      setSpoken(() => next)
      setLoaded(locale)
    })
    return () => {
      isWanted = false
    }
  }, [locale, loaded])
  useEffect(() => {
    if (!say) return
    document.documentElement.lang = say.language
    document.documentElement.dir = say.direction
  }, [say])
  return say
}

function useColors(theme: HostState['theme'], color: string | undefined) {
  useEffect(() => {
    const system = matchMedia('(prefers-color-scheme: dark)')
    const root = document.documentElement
    const paint = () => {
      const shown = theme === 'auto' ? (system.matches ? 'dark' : 'light') : theme
      root.dataset.theme = shown
      const brand = brandOf(color, shown)
      const set = (name: string, value = '') => root.style.setProperty(name, value)
      set('--brand', brand?.brand)
      set('--on-brand', brand?.onBrand)
      set('--brand-hover', brand?.hover)
      set('--brand-soft', brand?.soft)
      set('--brand-text', brand?.text)
      set('--brand-edge', brand?.edge)
    }
    paint()
    system.addEventListener('change', paint)
    return () => system.removeEventListener('change', paint)
  }, [theme, color])
}
