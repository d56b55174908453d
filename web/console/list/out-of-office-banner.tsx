import { useState } from 'preact/hooks'
import { useScreen } from '../use-screen.ts'
import { useListWords } from './words.ts'

/** Reminds the agent that they receive nothing, and lets them end that. */
export function OutOfOfficeBanner() {
  const t = useListWords()
  const { desk } = useScreen()
  const [hasFailed, setFailed] = useState(false)
  return (
    <p class="banner warn" role="status">
      <span class="spacer">
        {t('seat.out_of_office_on')} {hasFailed && t('action.failed')}
      </span>
      <button type="button" class="btn small" onClick={() => desk.setOutOfOffice(false).catch(() => setFailed(true))}>
        {t('seat.back')}
      </button>
    </p>
  )
}
