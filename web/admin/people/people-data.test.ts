import { expect, it } from 'vitest'
import { newTeamId, seatOf, unstaffedTeams } from './people-data.ts'

const now_ms = Date.UTC(2027, 0, 2)

it("never gives a new team a removed team's ID", () => {
  const removed = newTeamId([{ team: 't1' }], now_ms)
  expect(newTeamId([{ team: 't1' }], now_ms + 1000)).not.toBe(removed)
})

it('numbers a new team above the others, even with a wrong clock', () => {
  expect(newTeamId([{ team: 't7' }, { team: 't2' }], 0)).toBe('t8')
})

it('lists a team without members, unless a teammate takes its overflow', () => {
  const empty = { team: 't1', name: 'Returns', accept_s: 0, helps: true, shares: false }
  const seats = [{ ...seatOf(null, 'a1'), teams: ['t2'] }]
  const unstaffed = (helps: boolean) => unstaffedTeams({ teams: [empty, { ...empty, team: 't2', helps }], seats }, [])
  expect(unstaffed(false)).toEqual([empty])
  expect(unstaffed(true)).toEqual([])
})

it.each([
  ['agent', false, 0],
  ['agent', true, 1],
  ['viewer', false, 1],
] as const)('checks whether the only member can work: %s, suspended %s', (role, suspended, count) => {
  const teams = [{ team: 't1', name: 'Billing', accept_s: 0, helps: false, shares: false }]
  const seats = [{ ...seatOf(null, 'a1'), teams: ['t1'] }]
  expect(unstaffedTeams({ teams, seats }, [{ agent: 'a1', role, suspended }])).toHaveLength(count)
})
