import { Fragment } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ChatActions } from '../protocol/actions.ts'
import type { HostActions, HostState } from '../protocol/host.ts'
import type { ChatState } from '../protocol/state.ts'
import '../ui/tokens.css'
import '../ui/ui.css'
import { brandOf } from '../ui/brand.ts'
import { loadTranslator } from '../ui/languages.ts'
import { lazy } from '../ui/lazy.tsx'
import { localized } from '../ui/locale.ts'
import { useStore } from '../ui/store.ts'
import { setTranslator } from '../ui/translator.ts'
import type { Translator } from '../ui/words.ts'
import { agentName } from './agent-name.ts'
import { Panel, type Screen } from './panel.tsx'
import './widget.css'

const Alerts = lazy(() => import('./alerts.tsx').then(file => file.Alerts))

/** If the site's settings take longer than this, the bubble appears in the default color. */
const SETTINGS_TIMEOUT_MS = 3000

interface AppOptions {
  chat: ChatActions
  host: HostActions
  first?: Screen | undefined
  /** The translator for the host page's language. Without it, nothing renders until one has loaded. */
  words?: Translator
}

/** Renders the widget's iframe: the panel, or a card above the bubble. */
export function App({ chat, host, first, words }: AppOptions) {
  const state = useStore(chat)
  const page = useStore(host)
  const t = useLoadedTranslator(page.locale, words)
  useColors(page.theme, state.site.appearance.color)
  useLook(host, state, page, t)
  if (!t) return null
  setTranslator(t)
  return (
    <Fragment key={t.language}>
      {(state.items.length > 0 || state.card) && <Alerts state={state} chat={chat} host={host} page={page} />}
      <Panel state={state} chat={chat} host={host} page={page} first={first} isHidden={page.view === 'card'} />
    </Fragment>
  )
}

/** Sends the bubble its settings and texts, and sets the document's title. */
function useLook(host: HostActions, { site, refused, unread }: ChatState, page: HostState, t: Translator | null) {
  const count = page.isStandalone ? unread : 0
  useEffect(() => {
    if (!t) return undefined
    const { color, corner, offset_x: offsetX, offset_y: offsetY, label } = site.appearance
    const title = t('chat.title', { name: agentName(null, site, t) })
    const labels = [t('bubble.open'), t('bubble.close')] as const
    document.title = count ? `(${count}) ${title}` : title
    const send = () =>
      host.setLook({ color, corner, offsetX, offsetY, label: localized(label, page.locale), labels, title })
    const timer = setTimeout(send, site.isLoaded || refused ? 0 : SETTINGS_TIMEOUT_MS)
    return () => clearTimeout(timer)
  }, [t, site, refused, count])
}

function useLoadedTranslator(locale: string, first: Translator | undefined): Translator | null {
  const [t, setLoadedTranslator] = useState<Translator | null>(() => first ?? null)
  const [loaded, setLoaded] = useState(first ? locale : null)
  useEffect(() => {
    if (loaded === locale) return
    let isCurrent = true
    loadTranslator(locale).then(next => {
      if (!isCurrent) return
      setLoadedTranslator(() => next)
      setLoaded(locale)
    })
    return () => {
      isCurrent = false
    }
  }, [locale, loaded])
  useEffect(() => {
    if (!t) return
    document.documentElement.lang = t.language
    document.documentElement.dir = t.direction
  }, [t])
  return t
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
