import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { isBroad, SCOPES } from './scopes.ts'

it('offers every scope of the API except the broad ones', () => {
  const types = readFileSync(new URL('../../api/generated/site.ts', import.meta.url), 'utf8')
  const all = /scopes: readonly \((.*)\)\[\]/.exec(types)?.[1]?.match(/[a-z:-]+/g) ?? []
  expect(all.filter(isBroad)).toEqual(['webhooks:read', 'webhooks:write'])
  expect([...SCOPES].sort()).toEqual(all.filter(scope => !isBroad(scope)).sort())
})
