import type { AdminResponse } from '../../api/schemas.ts'
import { useResource } from './use-resource.ts'

/** An agent's username. It falls back to the ID for a removed agent, or if the user may not list agents. */
export function AgentName({ agent }: { agent: string }) {
  // The list is ordered by ID, so the entry after the previous ID is this agent.
  const after = `a${Math.max(0, Number(agent.slice(1)) - 1)}`
  const [found] = useResource<AdminResponse<'Agents'>>(`agents?after=${after}&limit=1`).value?.agents ?? []
  return <bdi title={agent}>{found?.agent === agent ? found.name : agent}</bdi>
}
