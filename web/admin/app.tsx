import { useEffect, useState } from 'preact/hooks'
import '../ui/tokens.css'
import '../ui/ui.css'
import '../ui/console.css'
import '../ui/dialogs.css'
import './parts/form.css'
import './parts/lists.css'
import './admin.css'
import { type Account, keptAccount } from '../api/account.ts'
import { AgentLogin } from '../ui/agent-login.tsx'
import { setSay } from '../ui/say.ts'
import { useTheme } from '../ui/theme.ts'
import { Frame } from './frame.tsx'
import { NotYours } from './not-yours.tsx'
import { Retry } from './parts/notice.tsx'
import { beginSetUp } from './set-up.tsx'
import { type Problem, problemOf } from './site/problem.ts'
import { Site } from './site/site.ts'
import { SiteContext } from './site/use-site.ts'
import { Start, startLinkInAddress } from './start.tsx'
import { type AdminSay, speakAdmin } from './words.ts'

interface AppProps {
  nodes: readonly string[]
  locale: string
}

/** The login, or the administration for who may use it. It shares the login with the console. */
export function App({ nodes, locale }: AppProps) {
  const [say, setSpoken] = useState<AdminSay | null>(null)
  const [site, setSite] = useState<Site | null>(null)
  const [problem, setProblem] = useState<Problem | null>(null)
  const [startLink, setStartLink] = useState(startLinkInAddress)
  const [wasSignedOut, setSignedOut] = useState(false)
  useTheme()
  const open = (account: Account) => {
    const opened = new Site(account, nodes, isForced => {
      setSignedOut(isForced)
      setSite(null)
    })
    setProblem(null)
    opened.start().then(
      () => setSite(opened),
      async error => {
        const found = await problemOf(error)
        if (found.status !== 401) setProblem(found)
      },
    )
  }
  /** The next thing to do is to put the chat on a page. */
  const begin = (account: Account) => {
    history.replaceState(null, '', '#install')
    beginSetUp()
    setStartLink(null)
    open(account)
  }
  useEffect(() => {
    const account = keptAccount()
    if (account && !startLink) open(account)
  }, [])
  useEffect(() => {
    void speakAdmin(locale).then(next => {
      document.documentElement.lang = next.language
      document.documentElement.dir = next.direction
      setSpoken(() => next)
    })
  }, [locale])
  useEffect(() => {
    if (say) document.title = `${say('adm.title')} · Everdesk`
  }, [say])
  if (!say) return null
  setSay(say)
  if (startLink) return <Start nodes={nodes} link={startLink} onLogin={begin} />
  const account = keptAccount()
  if (problem && account) return <Retry problem={problem} onRetry={() => open(account)} />
  if (!site) return account ? null : <AgentLogin nodes={nodes} wasSignedOut={wasSignedOut} onLogin={open} />
  const isAdmin = site.me?.role === 'admin' || site.me?.role === 'owner'
  return <SiteContext.Provider value={site}>{isAdmin ? <Frame /> : <NotYours />}</SiteContext.Provider>
}
