import { expect, it } from 'vitest'
import { fetchPeople, peopleFrom } from './people.ts'
import type { SiteApi } from './site-api.ts'
import type { AgentView } from './types.ts'

const agent = (id: string, name: string, more: Partial<AgentView> = {}): AgentView => ({
  agent: id,
  name,
  display_name: null,
  picture: null,
  role: 'agent',
  suspended: false,
  invited: false,
  ...more,
})

it('uses display names, and adds the username to duplicates', () => {
  const people = peopleFrom(
    [
      agent('a0', 'ann', { display_name: 'Alder', picture: '/v1/pictures/a0/1' }),
      agent('a1', 'ben', { display_name: 'Fern' }),
      agent('a2', 'cy'),
      agent('a3', 'Fern'),
    ],
    'http://node/',
  )
  expect(people.map(({ name }) => name)).toEqual(['Alder', 'Fern (ben)', 'cy', 'Fern'])
  expect(people[0]?.picture).toBe('http://node/v1/pictures/a0/1')
})

it('loads the name of a removed teammate, who counts as suspended', async () => {
  const get = async (path: string) => ({
    agents: path.includes('include_removed=true') ? [agent('a3', 'bob', { removed: true })] : [],
    next: null,
  })
  const people = await fetchPeople({ get, nodes: [] } as unknown as SiteApi)
  expect(people).toMatchObject([{ agent: 'a3', name: 'bob', suspended: true }])
})
