import { useWords } from '../../ui/console-words.ts'
import { useStore } from '../../ui/store.ts'
import { isAtRisk } from '../desk/sla.ts'
import { useNow, useScreen } from '../use-screen.ts'

const CHECK_EVERY_MS = 5000

/** Warns in every view while one of the agent's own conversations is close to its response target, or past it. */
export function SlaWarning() {
  const t = useWords()
  const screen = useScreen()
  const { ownRows } = useStore(screen.lists)
  const now = useNow(CHECK_EVERY_MS) + screen.desk.api.skewMs
  const atRisk = ownRows.filter(row => isAtRisk(row, now))
  const [first] = atRisk.sort((a, b) => (a.sla?.due_ms ?? 0) - (b.sla?.due_ms ?? 0))
  if (!first) return null
  return (
    <p class="banner warn sla-warning">
      <span class="spacer" role="status">
        {t('sla.warning', { n: atRisk.length })}
      </span>
      <button type="button" class="btn small" onClick={() => screen.selectAndFocus(first.session)}>
        {t('sla.open')}
      </button>
    </p>
  )
}
