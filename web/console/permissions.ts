// Which conversations an agent can change. The server enforces the same rules.
import type { Role } from '../api/types.ts'
import type { SessionState } from '../protocol/agent-frames.ts'

export const isSupervisor = (role: Role) => role !== 'agent' && role !== 'viewer'
export const isAdmin = (role: Role) => role === 'admin' || role === 'owner'

export function canChange(
  action: 'resolve' | 'transfer' | 'snooze',
  { state, agent }: { state: SessionState; agent: string | null },
  me: { agent: string; role: Role },
): boolean {
  if (agent === me.agent && (state === 'open' || state === 'snoozed')) return true
  return action !== 'snooze' && state !== 'closed' && isSupervisor(me.role)
}
