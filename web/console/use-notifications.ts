import { useEffect } from 'preact/hooks'
import { type ConsoleTranslator, useWords } from '../ui/console-words.ts'
import { visitorName } from '../ui/names.ts'
import { type Alert, AlertTracker } from './notifications/alerts.ts'
import { showViaWorker } from './notifications/browser.ts'
import { hasSound, playChime, unlockAudio } from './notifications/sound.ts'
import type { Screen } from './screen.ts'

const BODY_CHARS_MAX = 120
const SLA_CHECK_EVERY_MS = 5000
const TITLES = {
  offer: 'offer.title',
  assigned: 'notifications.assigned',
  mention: 'notifications.mention',
  at_risk: 'notifications.at_risk',
  breached: 'notifications.breached',
  more_at_risk: 'sla.warning',
} as const

/**
 * Plays a sound for new activity that the agent is not viewing, and shows a notification if they are in another window.
 */
export function useNotifications(screen: Screen): void {
  const t = useWords()
  useEffect(() => {
    const tracker = new AlertTracker()
    const check = () => {
      const { activeSession, claimedSession } = screen.state
      const isAway = document.hidden || !document.hasFocus()
      const changes = tracker.update(screen.desk.state, screen.lists.state)
      const now = Date.now() + screen.desk.api.skewMs
      const sla = [
        ...tracker.updateSla(screen.lists.state.ownRows, now),
        ...tracker.updateTotals(screen.lists.state, now),
      ]
      const alerts = [...changes, ...sla].filter(({ kind, session }) => {
        if (kind === 'assigned' && session === claimedSession) return false
        return isAway || session !== activeSession || (kind !== 'message' && kind !== 'assigned')
      })
      if (alerts.length === 0 || !hasSound()) return
      playChime().catch(() => {})
      if (!isAway || !('Notification' in globalThis) || Notification.permission !== 'granted') return
      for (const alert of alerts) notify(alert, screen, t).catch(() => {})
    }
    const unlock = () => void (hasSound() && unlockAudio().catch(() => {}))
    document.addEventListener('click', unlock, { once: true })
    check()
    const stops = [screen.desk.subscribe(check), screen.lists.subscribe(check)]
    const timer = setInterval(check, SLA_CHECK_EVERY_MS)
    return () => {
      for (const stop of stops) stop()
      clearInterval(timer)
      document.removeEventListener('click', unlock)
    }
  }, [screen])
}

async function notify({ kind, session }: Alert, screen: Screen, t: ConsoleTranslator) {
  const row = screen.lists.row(session)
  const name = visitorName(row, session, t)
  const title = kind === 'message' ? name : t(TITLES[kind], { name, n: screen.lists.state.ownTotals?.atRisk ?? 0 })
  const options = { body: kind === 'mention' ? '' : (row?.lastQuestion.slice(0, BODY_CHARS_MAX) ?? ''), tag: session }
  if (await showViaWorker(title, options).catch(() => false)) return
  const notification = new Notification(title, options)
  notification.onclick = () => {
    window.focus()
    if (kind !== 'offer') screen.select(session)
    notification.close()
  }
}
