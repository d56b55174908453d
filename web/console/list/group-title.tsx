import { CAPACITY_MAX } from '../../api/people.ts'
import { useWords } from '../../ui/console-words.ts'
import { useStore } from '../../ui/store.ts'
import { timeFormats } from '../../ui/times.ts'
import { chatCount, hasOwnership, ticketCount } from '../desk/ownership.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import type { Group } from './layout.ts'

/** More slots than this do not fit in a meter. */
const METER_SLOTS_MAX = 12

/** The title of a day or of a group in the agent's inbox, with its size. Only live chats use slots. */
export function GroupTitle({ group, now }: { group: Group; now: number }) {
  const t = useWords()
  const { site, me } = useDesk()
  const lists = useStore(useScreen().lists)
  if (typeof group === 'object') {
    return (
      <p class="day group-title" role="presentation">
        <b>{timeFormats(t.locale).day(group.at, now)}</b> {group.count}
      </p>
    )
  }
  if (group === 'resolved') {
    return (
      <p class="day" role="presentation">
        {t('inbox.resolved_today')}
      </p>
    )
  }
  const n = group === 'tickets' ? ticketCount(lists) : chatCount(lists)
  const all = site?.seats.find(({ agent }) => agent === me.agent)?.capacity ?? CAPACITY_MAX
  const hasSlots = group === 'chats' && hasOwnership(site) && all < CAPACITY_MAX
  return (
    <p class="day group-title" role="presentation">
      <b>{t(`inbox.${group}`)}</b> {hasSlots ? t('inbox.slots', { n, all }) : n}
      {hasSlots && all <= METER_SLOTS_MAX && (
        <span class="slot-meter">
          {Array.from({ length: all }, (_, at) => (
            <i key={at} class={at < n ? 'is-used' : ''} />
          ))}
        </span>
      )}
    </p>
  )
}
