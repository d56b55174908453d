// Points out the drafts that the agent left in conversations that were merged into the open one.
import { pen } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useDraft } from '../conversation/use-composer-state.ts'
import { useScreen } from '../use-screen.ts'
import { useVisitorWords } from '../visitor/words.ts'
import { moveDraft, moveField, startedFields } from './move-draft.ts'
import { numberOf, useSummaries } from './summaries.ts'

export function SourceDraft({ source, target }: { source: string; target: string }) {
  const t = useVisitorWords()
  const screen = useScreen()
  const { drafts } = screen.desk
  const fields = startedFields(useDraft(source))
  const number = numberOf(useSummaries(fields.length > 0 ? [source] : [])?.[0], t)
  if (fields.length === 0) return null
  const move = () => {
    const conversation = screen.desk.conversation(source)
    if (fields.includes('reply')) moveDraft(drafts, conversation, target)
    if (fields.includes('note')) moveField(drafts, conversation, target, 'note')
    screen.write(fields[0])
  }
  return (
    <p class="banner" role="status">
      <Icon path={pen} size={16} />
      <span class="spacer">{t('merged.source_draft', { number })}</span>
      <button type="button" class="btn small" onClick={move}>
        {t('merged.move_here')}
      </button>
    </p>
  )
}
