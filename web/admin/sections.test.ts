import { expect, it } from 'vitest'
import type { Role } from '../api/types.ts'
import { groupsFor, sectionForHash } from './sections.ts'

const pagesOf = (role: Role) => groupsFor(role).flatMap(({ pages }) => pages)
const tabsOf = (role: Role) => pagesOf(role).map(({ sections }) => sections.map(({ id }) => id).join(' '))

it('an owner has 21 pages, each with at most one tab that depends on use', () => {
  expect(pagesOf('owner')).toHaveLength(21)
  for (const { name, sections } of pagesOf('owner'))
    expect(sections.filter(({ usage }) => usage).length, name).toBeLessThanOrEqual(1)
})

it('released links open the same sections', () => {
  const ids = `appearance install link channels people teams sign-in routing sla bots bots/knowledge bots/sources
    bots/review bots/actions bots/llms automations triggers canned macros labels attributes webhooks plugins api-keys
    identity api mail audit retention import encryption blocklist reports experiments`.split(/\s+/)
  expect(ids.map(id => sectionForHash(`#${id}`, 'owner'))).toEqual(ids)
  expect(sectionForHash('#bots/knowledge/Returns', 'owner')).toBe('bots/knowledge')
})

it('a role gets only its tabs, and no page or group without one', () => {
  expect(tabsOf('supervisor')).toEqual([
    'labels',
    'canned macros',
    'automations triggers',
    'sla',
    'bots',
    'blocklist',
    'reports experiments',
  ])
  expect(tabsOf('viewer')).toEqual(['reports experiments'])
  expect(groupsFor('agent')).toEqual([])
  expect(sectionForHash('#hours', 'supervisor')).toBe('reports')
})
