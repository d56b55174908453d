import { expect, it } from 'vitest'
import { peopleFrom } from './people.ts'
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
