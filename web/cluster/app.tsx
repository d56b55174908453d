import { useEffect, useState } from 'preact/hooks'
import '../ui/tokens.css'
import '../ui/ui.css'
import '../ui/console.css'
import '../ui/dialogs.css'
import { setSay } from '../ui/say.ts'
import { useTheme } from '../ui/theme.ts'
import { type Login, loginAgain, logout } from './api/credential.ts'
import { ClusterWatch } from './api/watch.ts'
import './cluster.css'
import { Frame } from './frame.tsx'
import { ClusterLogin } from './login.tsx'
import { ClusterContext } from './use-cluster.ts'
import { type ClusterSay, speakCluster } from './words.ts'

/** The login, or the cluster for who may see it. `own`: where the page came from. */
export function App({ own, locale }: { own: string; locale: string }) {
  const [say, setSpoken] = useState<ClusterSay | null>(null)
  const [login, setLogin] = useState<Login | null>(null)
  const [watch, setWatch] = useState<ClusterWatch | null>(null)
  const [isKnown, setKnown] = useState(false)
  useTheme()
  useEffect(() => {
    void loginAgain(own)
      .then(setLogin)
      .finally(() => setKnown(true))
  }, [own])
  useEffect(() => {
    if (!login) return
    const next = new ClusterWatch(login.operators, () => leave())
    next.start()
    setWatch(next)
    return () => next.stop()
  }, [login])
  useEffect(() => {
    void speakCluster(locale).then(next => {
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
  setSay(say)
  if (!login) return <ClusterLogin own={own} onLogin={setLogin} />
  if (!watch) return null
  return (
    <ClusterContext.Provider value={{ watch, role: login.role, leave }}>
      <Frame />
    </ClusterContext.Provider>
  )
}
