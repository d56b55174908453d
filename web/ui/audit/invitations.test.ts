import { expect, it } from 'vitest'
import { rowsOf } from './invitations.ts'
import type { Entry } from './sentence.ts'

const INVITATION = [
  ['POST', '/v1/agents {"agent":[null,"a2"],"role":[null,"agent"]}'],
  ['PUT', '/v1/agents/a2/profile {"name":[null,"Moss"]}'],
  ['PUT', '/v1/seats/a2'],
  ['POST', '/v1/agents/a2/link'],
]

it.each([
  ['a whole invitation is one row', {}, [[0, 1, 2, 3]]],
  ['a failed link is its own row', { status: 403 }, [[3], [2], [1], [0]]],
  ["someone else's link is its own row", { who: 'agent:a9' }, [[3], [2], [1], [0]]],
  ['a link from another address is its own row', { address: '192.0.2.9' }, [[3], [2], [1], [0]]],
  ['a later link is its own row', { ts_ms: 61_000 }, [[3], [2], [1], [0]]],
  ["another teammate's link is its own row", { target: '/v1/agents/a3/link' }, [[3], [2], [1], [0]]],
])('%s', (_, link, expected) => {
  const common = { who: 'agent:a1', address: '192.0.2.1', phase: 'done', status: 200, ts_ms: 0 }
  const entries = INVITATION.map(([method, target], seq) => ({
    ...common,
    seq,
    method,
    target,
    ...(seq === 3 && link),
  }))
  const rows = rowsOf(entries.reverse() as Entry[])
  expect(rows.map(steps => steps.map(({ seq }) => seq))).toEqual(expected)
})

it.each([
  ['the batches of an import are one row', {}, [[0, 1, 2]]],
  ["someone else's batch is its own row", { who: 'key:other' }, [[1], [0, 2]]],
  ['a failed batch is its own row', { status: 507 }, [[2], [1], [0]]],
  ['another action ends an import', { target: '/v1/keys' }, [[2], [1], [0]]],
  ['a long pause ends an import', { ts_ms: 301_000 }, [[1, 2], [0]]],
])('%s', (_, second, expected) => {
  const batch = { who: 'key:k', phase: 'done', status: 200, method: 'POST', target: '/v1/imports', ts_ms: 0 }
  const entries = [0, 1, 2].map(seq => ({ ...batch, seq, ...(seq === 1 && second) }))
  const rows = rowsOf(entries.reverse() as Entry[])
  expect(rows.map(steps => steps.map(({ seq }) => seq))).toEqual(expected)
})
