// Loads the site's agents, with the names and pictures that visitors see.
import { resolveUrl } from '../protocol/api.ts'
import type { SiteResponse } from './schemas.ts'
import type { SiteApi } from './site-api.ts'
import type { AgentView, Person } from './types.ts'

const PAGE_SIZE = 200

export async function fetchPeople(api: SiteApi): Promise<Person[]> {
  const agents: AgentView[] = []
  for (let next: string | null = ''; next !== null; ) {
    const page: SiteResponse<'Agents'> = await api.get(
      `agents?include_removed=true&limit=${PAGE_SIZE}${next && `&after=${next}`}`,
    )
    agents.push(...page.agents)
    next = page.next
  }
  return peopleFrom(agents, api.nodes[0])
}

/** Appends the username to duplicate display names. Picture URLs are resolved against `node`. */
export function peopleFrom(agents: readonly AgentView[], node: string | undefined): Person[] {
  const nameOf = ({ display_name, name }: AgentView) => display_name || name
  const counts = new Map<string, number>()
  for (const agent of agents) counts.set(nameOf(agent), (counts.get(nameOf(agent)) ?? 0) + 1)
  return agents.map(({ agent, name: login, display_name, picture, role, suspended, invited, removed = false }) => {
    const name = display_name || login
    const isUnambiguous = counts.get(name) === 1 || name === login
    return {
      agent,
      login,
      role,
      suspended: suspended || removed,
      invited,
      name: isUnambiguous ? name : `${name} (${login})`,
      picture: resolveUrl(node, picture),
    }
  })
}

/** The highest capacity of a seat, which pages treat as no limit. */
export const CAPACITY_MAX = 10_000
