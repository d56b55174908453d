import { useEffect, useState } from 'preact/hooks'
import { CAPACITY_MAX } from '../../api/people.ts'
import type { SeatView } from '../../api/types.ts'
import { clock } from '../../ui/action-icons.ts'
import { users } from '../../ui/console-icons.ts'
import { personName } from '../../ui/names.ts'
import type { Option } from '../../ui/picker.tsx'
import { AgentAvatar } from '../agent-avatar.tsx'
import type { Recipient } from '../desk/desk.ts'
import { canReceive, hasOwnership, isFree, isOffline, isPresent, missingSeats, seatLoad } from '../desk/ownership.ts'
import { useListWords } from '../list/words.ts'
import { isSupervisor } from '../permissions.ts'
import { useDesk, useScreen } from '../use-screen.ts'

/** The options for assigning a conversation. `owner` is the agent who has it. */
export function useRecipients(isTicket: boolean, owner: string | null | undefined, onPick: (to: Recipient) => void) {
  const t = useListWords()
  const screen = useScreen()
  const { site, people, me } = useDesk()
  const canForce = isSupervisor(me.role)
  const [hasAllSeats, setHasAllSeats] = useState(false)
  useEffect(() => screen.desk.watchSeats(() => setHasAllSeats(true)), [])
  const seats = site ? [...site.seats, ...(hasAllSeats ? missingSeats(site.seats, people) : [])] : []

  const teams: Option[] = (site?.teams ?? []).map(({ team, name }) => ({
    key: `team ${team}`,
    text: name,
    icon: users,
    pick: () => onPick({ team }),
  }))
  const person = (agent: string, text: string): Option => ({
    key: `agent ${agent}`,
    text,
    avatar: <AgentAvatar agent={agent} size={20} />,
    pick: () => onPick({ agent, ...(canForce && { force: true }) }),
  })
  const isOwned = isTicket && hasOwnership(site)
  const hintOf = (seat: SeatView) =>
    isOwned ? describeTickets(seat, seat.agent === owner, t) : describeCapacity(seat, t)
  const byAgent = new Map(people.map(each => [each.agent, each]))
  const teammates: Option[] = seats
    .filter(({ agent }) => agent !== me.agent)
    .sort((a, b) => Number(isFree(b)) - Number(isFree(a)))
    .map(seat => {
      const { suspended, invited } = byAgent.get(seat.agent) ?? {}
      const obstacle = suspended ? t('owner.suspended') : invited && t('owner.invited')
      return {
        ...person(seat.agent, personName(people, seat.agent)),
        hint: obstacle || hintOf(seat),
        isDisabled: Boolean(obstacle) || !canReceive(site, seat, { isTicket, canForce }),
      }
    })
    .sort((a, b) => Number(a.isDisabled) - Number(b.isDisabled))
  const ownSeat = site?.seats.find(({ agent }) => agent === me.agent)
  const self: Option = { ...person(me.agent, t('action.assign_to_me')), hint: isOwned && ownSeat && hintOf(ownSeat) }
  const queue: Option = { key: 'queue', text: t('transfer.return_to_queue'), icon: clock, pick: () => onPick({}) }
  return { self, teammates, teams, queue }
}

/** Capacity does not limit owned tickets, so their number helps to choose. */
function describeTickets(seat: SeatView, isOwner: boolean, t: ReturnType<typeof useListWords>): string {
  const { state, out_of_office } = seat
  const presence = isOffline(seat)
    ? t('owner.offline')
    : t(state === 'away' || state === 'busy' ? `seat.${state}` : 'seat.online')
  const parts = [
    isOwner && t('owner.current'),
    out_of_office ? t('seat.out_of_office') : presence,
    t('seat.tickets', { n: seat.tickets ?? 0 }),
  ]
  return parts.filter(Boolean).join(' · ')
}

function describeCapacity(seat: SeatView, t: ReturnType<typeof useListWords>): string {
  const { capacity } = seat
  const open = seatLoad(seat)
  if (seat.out_of_office) return t('seat.out_of_office')
  if (!isPresent(seat)) return t(isOffline(seat) ? 'transfer.offline' : 'transfer.away')
  if (open >= capacity) return t('transfer.at_capacity')
  return t(capacity === CAPACITY_MAX ? 'seat.count' : 'transfer.capacity', { n: open, all: capacity })
}
