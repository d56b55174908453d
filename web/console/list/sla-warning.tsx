import { useWords } from '../../ui/console-words.ts'
import { useStore } from '../../ui/store.ts'
import { ownRisk } from '../desk/sla.ts'
import { useNow, useScreen } from '../use-screen.ts'

const CHECK_EVERY_MS = 5000

/** Warns in every view while one of the agent's own conversations is close to its response target, or past it. */
export function SlaWarning() {
  const t = useWords()
  const screen = useScreen()
  const { ownRows, ownTotals } = useStore(screen.lists)
  const now = useNow(CHECK_EVERY_MS) + screen.desk.api.skewMs
  const { count, first } = ownRisk(ownRows, ownTotals, now)
  if (!count || !first) return null
  return (
    <p class="banner warn sla-warning">
      <span class="spacer" role="status">
        {t('sla.warning', { n: count })}
      </span>
      <button type="button" class="btn small" onClick={() => screen.selectAndFocus(first)}>
        {t('sla.open')}
      </button>
    </p>
  )
}
