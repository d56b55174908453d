import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { addTeammate } from '../people/add-teammate.ts'
import { FakeApi } from '../testing/fake-api.ts'
import { saveRenamed } from './all-or-nothing.ts'
import { toProblem } from './problem.ts'
import { Site } from './site.ts'

let api: FakeApi
const site = new Site({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' }, ['http://node/'], () => {})
const writes = () => api.writeRequests.map(({ method, path }) => `${method} ${path}`)
const REFUSED = { status: 422, detail: 'refused' }
const OTTO = { name: 'otto', displayName: 'Otto', email: '', role: 'owner', seat: { teams: [], skills: [] } } as const

beforeEach(() => {
  api = new FakeApi()
  vi.stubGlobal('fetch', api.fetch)
})
afterEach(() => vi.unstubAllGlobals())

it('leaves no account if an invitation fails', async () => {
  const before = api.resources.agents
  api.writeErrors.seats = REFUSED
  const problem = await addTeammate(site, OTTO, [], async () => undefined).catch(toProblem)
  expect(problem).toMatchObject({ text: 'error.invalid', detail: 'refused' })
  expect(api.resources.agents).toEqual(before)
})

it('reports a step that it cannot revert', async () => {
  api.writeErrors['agents/'] = REFUSED
  const problem = await addTeammate(site, OTTO, [], async () => undefined).catch(toProblem)
  expect(problem).toMatchObject({ text: 'error.partly_saved', detail: 'refused' })
})

it('leaves no copy if a rename fails', async () => {
  api.writeErrors['macros/Old'] = REFUSED
  await expect(saveRenamed(site, 'macros/New', 'macros/Old', {})).rejects.toThrow('422')
  expect(writes()).toEqual(['PUT macros/New', 'DELETE macros/New'])
})

it('keeps an item whose name changes only in case', async () => {
  await site.api.write('PUT', 'macros/refund', {})
  await saveRenamed(site, 'macros/Refund', 'macros/refund', {})
  expect(writes().slice(-2)).toEqual(['DELETE macros/refund', 'PUT macros/Refund'])
})
