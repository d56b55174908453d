import { expect, it } from 'vitest'
import type { DeskView, Person, SeatView } from '../../api/types.ts'
import { ticketRules } from '../testing/fake-site.ts'
import { canReceive, missingSeats, ownLoad, seatLoad } from './ownership.ts'

const on = { rules: ticketRules() } as DeskView
const full: SeatView = { agent: 'a2', state: 'online', reachable: true, open: 6, offered: 0, capacity: 6, teams: [] }

it('counts only chats toward capacity with ticket ownership', () => {
  const mine = ['web', 'app', 'email', 'wechat'].map(channel => ({ channel }))
  const own = { ownRows: mine, ownCount: 4 }
  expect([ownLoad(on, own), ownLoad(null, own)]).toEqual([2, 4])
  expect([seatLoad({ ...full, tickets: 4 }), seatLoad(full)]).toEqual([2, 6])
})

it.each([
  [{}, true, true],
  [{ state: 'offline' }, true, false],
  [{ out_of_office: true }, false, false],
] as const)('a full seat with %o receives tickets: %s, and chats: %s', (change, ticket, chat) => {
  const can = (site: DeskView | null, isTicket: boolean) =>
    canReceive(site, { ...full, ...change }, { isTicket, canForce: false })
  expect([can(on, true), can(on, false), can(null, true)]).toEqual([ticket, chat, false])
})

it('gives a teammate who has never opened the console an offline seat that receives only tickets', () => {
  const people = [{ agent: 'a2' }, { agent: 'a3' }, { agent: 'a4', role: 'viewer' }, { agent: 'a5', suspended: true }]
  const seats = missingSeats([full], [...people, { agent: 'a6', invited: true }] as unknown as Person[])
  expect(seats).toMatchObject([{ agent: 'a3', state: 'offline' }])
  const can = (isTicket: boolean) => seats.every(seat => canReceive(on, seat, { isTicket, canForce: true }))
  expect([can(true), can(false)]).toEqual([true, false])
})
