import { useEffect, useState } from 'preact/hooks'
import '../ui/tokens.css'
import '../ui/ui.css'
import '../ui/console.css'
import '../ui/dialogs.css'
import { useTheme } from '../ui/theme.ts'
import { setTranslator } from '../ui/translator.ts'
import { type Login, logout, restoreLogin } from './api/credential.ts'
import { ClusterPoller } from './api/poller.ts'
import './cluster.css'
import { Layout } from './layout.tsx'
import { ClusterLogin } from './login.tsx'
import { ClusterContext } from './use-cluster.ts'
import { type ClusterTranslator, loadClusterTranslator } from './words.ts'

/** Shows the sign-in form or the cluster page. `ownUrl` is the base URL of the node that served the page. */
export function App({ ownUrl, locale }: { ownUrl: string; locale: string }) {
  const [t, setLoadedTranslator] = useState<ClusterTranslator | null>(null)
  const [login, setLogin] = useState<Login | null>(null)
  const [poller, setPoller] = useState<ClusterPoller | null>(null)
  const [isRestored, setRestored] = useState(false)
  useTheme()
  useEffect(() => {
    void restoreLogin(ownUrl)
      .then(setLogin)
      .finally(() => setRestored(true))
  }, [ownUrl])
  useEffect(() => {
    if (!login) return
    const next = new ClusterPoller(login.client, () => signOut())
    next.start()
    setPoller(next)
    return () => next.stop()
  }, [login])
  useEffect(() => {
    void loadClusterTranslator(locale).then(next => {
      document.documentElement.lang = next.language
      document.documentElement.dir = next.direction
      document.title = `${next('cluster.title')} · Everdesk`
      setLoadedTranslator(() => next)
    })
  }, [locale])
  const signOut = () => {
    logout()
    setLogin(null)
    setPoller(null)
  }
  if (!t || !isRestored) return null
  setTranslator(t)
  if (!login) return <ClusterLogin ownUrl={ownUrl} onLogin={setLogin} />
  if (!poller) return null
  return (
    <ClusterContext.Provider value={{ poller, role: login.role, signOut }}>
      <Layout />
    </ClusterContext.Provider>
  )
}
