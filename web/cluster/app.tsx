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

/** The login, or the cluster for who may see it. `own`: where the page came from. */
export function App({ own, locale }: { own: string; locale: string }) {
  const [say, setSpoken] = useState<ClusterTranslator | null>(null)
  const [login, setLogin] = useState<Login | null>(null)
  const [watch, setWatch] = useState<ClusterPoller | null>(null)
  const [isKnown, setKnown] = useState(false)
  useTheme()
  useEffect(() => {
    void restoreLogin(own)
      .then(setLogin)
      .finally(() => setKnown(true))
  }, [own])
  useEffect(() => {
    if (!login) return
    const next = new ClusterPoller(login.operators, () => leave())
    next.start()
    setWatch(next)
    return () => next.stop()
  }, [login])
  useEffect(() => {
    void loadClusterTranslator(locale).then(next => {
      document.documentElement.lang = next.language
      document.documentElement.dir = next.direction
      document.title = `${next('cluster.title')} · Everdesk`
      setSpoken(() => next)
    })
  }, [locale])
  const leave = () => {
    logout()
    setLogin(null)
    setWatch(null)
  }
  if (!say || !isKnown) return null
  setTranslator(say)
  if (!login) return <ClusterLogin own={own} onLogin={setLogin} />
  if (!watch) return null
  return (
    <ClusterContext.Provider value={{ watch, role: login.role, leave }}>
      <Layout />
    </ClusterContext.Provider>
  )
}
