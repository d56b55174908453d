import { expect, it } from 'vitest'
import { listAgents, totalLoad } from './agents.ts'

const seat = { offered: 0, capacity: 6, open: 2, teams: ['t1'], state: 'online', reachable: true } as const
const SEATS = [
  { ...seat, agent: 'a1', state: 'offline', reachable: false, teams: [] },
  { ...seat, agent: 'a2', state: 'away' },
  { ...seat, agent: 'a3' },
  { ...seat, agent: 'a4', reachable: false },
] as const

it('lists an agent whose node is gone as unreachable, and leaves out their capacity', () => {
  const agents = listAgents(SEATS, [], '', 'en')
  expect(agents.map(({ agent, status }) => `${agent} ${status}`)).toEqual([
    'a4 unreachable',
    'a3 online',
    'a2 away',
    'a1 offline',
  ])
  expect(totalLoad(agents)).toEqual({ open: 2, capacity: 6 })
})

it('lists only the members of the chosen team', () => {
  expect(listAgents(SEATS, [], 't1', 'en').map(({ agent }) => agent)).toEqual(['a4', 'a3', 'a2'])
})

it('counts owned tickets apart from chats', () => {
  const seats = [{ ...seat, agent: 'a1', open: 9, tickets: 8 }]
  expect(listAgents(seats, [], '', 'en')).toMatchObject([{ open: 1, tickets: 8 }])
})

it('knows that an offline agent is out of office', () => {
  const seats = [SEATS[1], { ...SEATS[0], out_of_office: true }]
  expect(listAgents(seats, [], '', 'en')).toMatchObject([{ isOutOfOffice: false }, { isOutOfOffice: true }])
})

it('leaves out a teammate who has not accepted their invitation', () => {
  const invited = { agent: 'a1', name: 'Ivo', role: 'agent', suspended: false, invited: true } as const
  expect(listAgents(SEATS, [invited], '', 'en').map(({ agent }) => agent)).toEqual(['a4', 'a3', 'a2'])
})
