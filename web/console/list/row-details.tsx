import { useWords } from '../../ui/console-words.ts'
import { personName } from '../../ui/names.ts'
import { sanitizeName } from '../../ui/text.ts'
import type { InboxRow } from '../desk/inbox-row.ts'
import { LabelDot } from '../label-dot.tsx'
import { useDesk } from '../use-screen.ts'

const LABELS_SHOWN_MAX = 2

/** The third line of a row in a shared list: the assignee, the team and the labels. */
export function RowDetails({ row }: { row: InboxRow }) {
  const t = useWords()
  const { people, site } = useDesk()
  const { state, labels } = row
  const agent =
    state === 'waiting' ? t('inbox.unassigned') : state === 'bot' ? t('inbox.bot') : personName(people, row.agent)
  const team = site?.teams.find(({ team }) => team === row.team)?.name
  const owner = [state === 'closed' && t('state.closed'), agent, team].filter(Boolean).join(' · ')
  return (
    <span class="row-details">
      <span class="truncate" dir="auto" title={owner}>
        {owner}
      </span>
      {labels.slice(0, LABELS_SHOWN_MAX).map(label => (
        <span key={label} class="tag">
          <LabelDot label={label} />
          <span class="truncate" dir="auto">
            {sanitizeName(label)}
          </span>
        </span>
      ))}
      {labels.length > LABELS_SHOWN_MAX && <span title={labels.join(', ')}>+{labels.length - LABELS_SHOWN_MAX}</span>}
    </span>
  )
}
