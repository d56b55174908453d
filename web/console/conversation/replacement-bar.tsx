import { undo } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { EntryLinks } from './entry-links.tsx'
import { usePartWords } from './part-words.ts'
import type { ReplacementState } from './use-replacement.ts'

/** Lists the sources of an inserted text, and offers to restore what the agent had typed. */
export function ReplacementBar({ replacement, onUndo }: { replacement: ReplacementState; onUndo: () => void }) {
  const t = usePartWords()
  const { current, canUndo } = replacement
  if (!current || (!canUndo && current.sources.length === 0)) return null
  return (
    <p class="replacement">
      <span class="spacer" role="status">
        {current.sources.length > 0 ? `${t('composer.sources')} ` : t('composer.replaced')}
        <EntryLinks entries={current.sources} />
      </span>
      {canUndo && (
        <button type="button" class="btn ghost small" onClick={onUndo}>
          <Icon path={undo} size={14} />
          {t('action.undo')}
        </button>
      )}
    </p>
  )
}
