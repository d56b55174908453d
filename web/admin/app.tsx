import { useEffect, useState } from 'preact/hooks'
import '../ui/tokens.css'
import '../ui/ui.css'
import '../ui/console.css'
import '../ui/dialogs.css'
import './components/form.css'
import './components/lists.css'
import './admin.css'
import { type Account, loadAccount } from '../api/account.ts'
import { AgentLogin } from '../ui/agent-login.tsx'
import { useTheme } from '../ui/theme.ts'
import { setTranslator } from '../ui/translator.ts'
import { AccessDenied } from './access-denied.tsx'
import { LoadError } from './components/feedback.tsx'
import { Layout } from './layout.tsx'
import { startOnboarding } from './onboarding.tsx'
import { groupsFor } from './sections.ts'
import { SetupPage, setupLinkFromUrl } from './setup-page.tsx'
import { type Problem, toProblem } from './site/problem.ts'
import { Site } from './site/site.ts'
import { SiteContext } from './site/use-site.ts'
import { type AdminTranslator, loadAdminTranslator } from './words.ts'

interface AppProps {
  nodes: readonly string[]
  locale: string
}

/** Shows the sign-in form, or the admin pages if the role allows them. The login is shared with the console. */
export function App({ nodes, locale }: AppProps) {
  const [t, setLoadedTranslator] = useState<AdminTranslator | null>(null)
  const [site, setSite] = useState<Site | null>(null)
  const [problem, setProblem] = useState<Problem | null>(null)
  const [setupLink, setSetupLink] = useState(setupLinkFromUrl)
  const [wasSignedOut, setSignedOut] = useState(false)
  useTheme()
  const open = (account: Account) => {
    const nextSite = new Site(account, nodes, isForced => {
      setSignedOut(isForced)
      setSite(null)
    })
    setProblem(null)
    nextSite.start().then(
      () => setSite(nextSite),
      async error => {
        const startProblem = await toProblem(error)
        if (startProblem.status !== 401) setProblem(startProblem)
      },
    )
  }
  /** After setup, onboarding starts with the widget's name and appearance. */
  const beginSetup = (account: Account) => {
    history.replaceState(null, '', '#appearance')
    startOnboarding()
    setSetupLink(null)
    open(account)
  }
  useEffect(() => {
    const account = loadAccount()
    if (account && !setupLink) open(account)
  }, [])
  useEffect(() => {
    void loadAdminTranslator(locale).then(next => {
      document.documentElement.lang = next.language
      document.documentElement.dir = next.direction
      setLoadedTranslator(() => next)
    })
  }, [locale])
  useEffect(() => {
    if (t) document.title = `${t('admin.title')} · Everdesk`
  }, [t])
  if (!t) return null
  setTranslator(t)
  if (setupLink) return <SetupPage nodes={nodes} link={setupLink} onLogin={beginSetup} />
  const account = loadAccount()
  if (problem && account) return <LoadError problem={problem} onRetry={() => open(account)} />
  if (!site) return account ? null : <AgentLogin nodes={nodes} wasSignedOut={wasSignedOut} onLogin={open} />
  const hasPages = groupsFor(site.role).length > 0
  return <SiteContext.Provider value={site}>{hasPages ? <Layout /> : <AccessDenied />}</SiteContext.Provider>
}
