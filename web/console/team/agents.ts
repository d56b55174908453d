// The agents of the team view: their status, their order and their totals.

import { CAPACITY_MAX } from '../../api/people.ts'
import type { Person, SeatView } from '../../api/types.ts'
import { sanitizeName } from '../../ui/text.ts'
import { seatLoad } from '../desk/ownership.ts'

/** In the order of the list: agents who may need a supervisor's help come first. */
export const STATUSES = ['unreachable', 'online', 'busy', 'away', 'offline'] as const
export type Status = (typeof STATUSES)[number]

export interface Agent {
  agent: string
  name: string
  picture: string | null
  status: Status
  isOutOfOffice: boolean
  open: number
  /** The tickets that they own, which use no capacity. */
  tickets: number
  /** Infinite if the agent has no limit. */
  capacity: number
}

function statusOf({ state, reachable, out_of_office }: SeatView): Status {
  if (state === 'offline') return state
  if (reachable === false) return 'unreachable'
  return out_of_office ? 'away' : state
}

/** The members of `team`, or all agents if it is empty. The order ignores load, so that rows rarely move. */
export function listAgents(
  seats: readonly SeatView[],
  people: readonly Person[],
  team: string,
  locale: string,
): Agent[] {
  const byId = new Map(people.map(person => [person.agent, person]))
  const { compare } = new Intl.Collator(locale, { numeric: true })
  return seats
    .filter(({ agent, teams, open }) => (!team || teams.includes(team)) && (open > 0 || !byId.get(agent)?.suspended))
    .filter(({ agent, state }) => state !== 'offline' || !byId.get(agent)?.invited)
    .map(seat => {
      const { agent, tickets = 0 } = seat
      const capacity = seat.capacity < CAPACITY_MAX ? seat.capacity : Number.POSITIVE_INFINITY
      const { name = agent, picture = null } = byId.get(agent) ?? {}
      return {
        agent,
        name: sanitizeName(name),
        picture,
        status: statusOf(seat),
        isOutOfOffice: seat.out_of_office === true,
        open: seatLoad(seat),
        tickets,
        capacity,
      }
    })
    .sort((a, b) => STATUSES.indexOf(a.status) - STATUSES.indexOf(b.status) || compare(a.name, b.name))
}

/** The load and capacity of the agents who can receive conversations now. */
export function totalLoad(agents: readonly Agent[]): { open: number; capacity: number } {
  return agents
    .filter(({ status }) => status === 'online')
    .reduce((sum, each) => ({ open: sum.open + each.open, capacity: sum.capacity + each.capacity }), {
      open: 0,
      capacity: 0,
    })
}
