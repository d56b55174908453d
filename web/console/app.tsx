import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import '../ui/tokens.css'
import '../ui/ui.css'
import '../ui/console.css'
import type { Account } from '../api/account.ts'
import { linkFromUrl, loadAccount } from '../api/account.ts'
import type { SsoReturn } from '../api/sso-flow.ts'
import { lazy } from '../ui/lazy.tsx'
import { setTranslator } from '../ui/translator.ts'
import { Desk, type DeskOptions } from './desk/desk.ts'
import { Lists } from './desk/lists.ts'
import './console.css'
import { AgentLogin } from '../ui/agent-login.tsx'
import { type ConsoleTranslator, loadConsoleTranslator } from '../ui/console-words.ts'
import { useTheme } from '../ui/theme.ts'
import { Composer, Log } from './conversation/lazy-parts.ts'
import { dropSubscription } from './notifications/browser.ts'
import { Screen } from './screen.ts'
import { Workspace } from './workspace.tsx'

const SetPassword = lazy(() => import('./set-password.tsx').then(file => file.SetPassword))
const FinishSso = lazy(() => import('./finish-sso.tsx').then(file => file.FinishSso))

interface AppProps {
  nodes: readonly string[]
  locale: string
  /** The response of a single sign-on provider, if the page was opened with one. */
  sso?: SsoReturn | null
  /** Overrides the desk's transport and storage in tests and previews. */
  deskOptions?: Partial<DeskOptions>
}

/** Shows the sign-in form, or the console of the signed-in agent. */
export function App({ nodes, locale, sso, deskOptions }: AppProps) {
  const [t, setLoadedTranslator] = useState<ConsoleTranslator | null>(null)
  const [screen, setScreen] = useState<Screen | null>(null)
  const [link, setLink] = useState(linkFromUrl)
  const [wasSignedOut, setSignedOut] = useState(false)
  const isOpen = useRef(false)
  useTheme()
  const open = (account: Account) => {
    const onLogout = (isForced: boolean) => {
      setSignedOut(isForced)
      isOpen.current = false
      setScreen(null)
      // The next agent who signs in here must opt in to push notifications separately.
      dropSubscription().catch(() => {})
    }
    isOpen.current = true
    // They load beside the first requests, so they are there before a conversation is.
    for (const part of [Log, Composer]) void part.preload()
    const desk = new Desk(account, { nodes, ...deskOptions, onLogout })
    const lists = new Lists(desk)
    setScreen(new Screen(desk, lists))
    void desk.start().catch(() => {})
  }
  // A layout effect starts the first requests without waiting for a frame.
  useLayoutEffect(() => {
    // This also runs when the agent signs in from another tab.
    const enter = () => {
      const account = loadAccount()
      if (account && !isOpen.current && !linkFromUrl() && !sso) open(account)
    }
    // A password link that is pasted over the sign-in form changes only the hash.
    const followLink = () => {
      if (!isOpen.current) setLink(linkFromUrl())
    }
    enter()
    addEventListener('storage', enter)
    addEventListener('hashchange', followLink)
    return () => {
      removeEventListener('storage', enter)
      removeEventListener('hashchange', followLink)
    }
  }, [])
  useEffect(() => () => screen?.stop(), [screen])
  useLayoutEffect(() => {
    void loadConsoleTranslator(locale).then(next => {
      document.documentElement.lang = next.language
      document.documentElement.dir = next.direction
      setLoadedTranslator(() => next)
    })
  }, [locale])
  if (!t) return null
  setTranslator(t)
  if (sso) return <FinishSso nodes={nodes} response={sso} />
  if (link) {
    const dropLink = () => {
      history.replaceState(null, '', location.pathname + location.search)
      setLink(null)
    }
    const enter = (account: Account) => {
      dropLink()
      open(account)
    }
    return <SetPassword nodes={nodes} link={link} onLogin={enter} onBack={dropLink} />
  }
  return screen ? (
    <Workspace screen={screen} />
  ) : (
    <AgentLogin nodes={nodes} wasSignedOut={wasSignedOut} onLogin={open} />
  )
}
