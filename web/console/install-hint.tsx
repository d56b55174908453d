import { useState } from 'preact/hooks'
import { useWords } from '../ui/console-words.ts'
import { readPreference, writePreference } from './preferences.ts'

const DISMISSED = 'everdesk.console.install-hint'

/** iPhones and iPads allow notifications only in an app on the Home Screen, and never offer to install one. */
export const needsInstall = () =>
  (navigator as { standalone?: boolean }).standalone === false && navigator.maxTouchPoints > 0

export function InstallHint() {
  const t = useWords()
  const [isShown, setShown] = useState(() => needsInstall() && !readPreference(DISMISSED))
  const dismiss = () => {
    writePreference(DISMISSED, 'dismissed')
    setShown(false)
  }
  if (!isShown) return null
  return (
    <p class="banner">
      <span class="spacer">{t('notifications.install')}</span>
      <button type="button" class="btn small" onClick={dismiss}>
        {t('composer.dismiss')}
      </button>
    </p>
  )
}
