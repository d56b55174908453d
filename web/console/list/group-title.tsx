import { CAPACITY_MAX } from '../../api/people.ts'
import { useWords } from '../../ui/console-words.ts'
import { hasOwnership, isTicket } from '../desk/ownership.ts'
import { useDesk } from '../use-screen.ts'
import type { Group } from './layout.ts'

/** The title of a group in the agent's inbox, with its size. Only live chats use slots. */
export function GroupTitle({ group }: { group: Group }) {
  const t = useWords()
  const { site, mine, me } = useDesk()
  if (group === 'resolved') {
    return (
      <p class="day" role="presentation">
        {t('inbox.resolved_today')}
      </p>
    )
  }
  const n = mine.filter(({ row }) => row && isTicket(row) === (group === 'tickets')).length
  const all = site?.seats.find(({ agent }) => agent === me.agent)?.capacity ?? CAPACITY_MAX
  const hasSlots = group === 'chats' && hasOwnership(site) && all < CAPACITY_MAX
  return (
    <p class="day group-title" role="presentation">
      <b>{t(`inbox.${group}`)}</b> {hasSlots ? t('inbox.slots', { n, all }) : n}
    </p>
  )
}
