import { expect, it } from 'vitest'
import type { InboxRow } from '../desk/inbox-row.ts'
import { AlertTracker } from './alerts.ts'

const row = (session: string, at: number, by = 'visitor') => ({ session, row: { at, by } as InboxRow })

function track() {
  const tracker = new AlertTracker()
  const empty = { isSeatLoaded: true, offers: [], mine: [], mentions: [] }
  return (state: Partial<Parameters<AlertTracker['update']>[0]>) =>
    tracker.update({ ...empty, ...state }).map(({ kind, session }) => `${kind} ${session}`)
}

it('the initial state causes no alerts, except for offers', () => {
  const update = track()
  const old = { mentions: [{ session: 'm', seq: 3 }], offers: [{ session: 'o', offer: 1, until: 0 }] }
  expect(update({ isSeatLoaded: false })).toEqual([])
  expect(update({ ...old, mine: [{ session: 'a', row: undefined }] })).toEqual(['offer o'])
  expect(update({ ...old, mine: [row('a', 1)] })).toEqual([])
})

it('an assignment, a visitor message and a mention alert once each', () => {
  const update = track()
  update({})
  expect(update({ mine: [{ session: 'a', row: undefined }] })).toEqual([])
  expect(update({ mine: [row('a', 1)] })).toEqual(['assigned a'])
  expect(update({ mine: [row('a', 2, 'agent')] })).toEqual([])
  const next = { mine: [row('a', 3)], mentions: [{ session: 'b', seq: 3 }] }
  expect(update(next)).toEqual(['mention b', 'message a'])
  expect(update(next)).toEqual([])
})

it('a response target alerts once when it is at risk, and once when it is missed', () => {
  const tracker = new AlertTracker()
  const rows = [{ session: 'a', sla: { target: 'first_response', warn_ms: 80, due_ms: 100 } } as InboxRow]
  const kinds = [79, 80, 100, 101, 500].map(now => tracker.updateSla(rows, now)[0]?.kind)
  expect(kinds).toEqual([undefined, 'at_risk', undefined, 'breached', undefined])
})
