import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { useStore } from '../ui/store.ts'
import type { ClusterPoller, ClusterState } from './api/poller.ts'
import type { Role } from './api/types.ts'

interface ClusterSession {
  poller: ClusterPoller
  role: Role
  signOut: () => void
}

export const ClusterContext = createContext<ClusterSession | null>(null)

export function useClusterSession(): ClusterSession {
  const session = useContext(ClusterContext)
  if (!session) throw new Error('this component requires a signed-in operator')
  return session
}

export const useCluster = (): ClusterState => useStore(useClusterSession().poller)

const ROLES: readonly Role[] = ['monitor', 'viewer', 'operator', 'admin']

/** Returns whether the role `has` includes the permissions of `needed`. */
export const roleIncludes = (has: Role, needed: Role) => ROLES.indexOf(has) >= ROLES.indexOf(needed)

export const useHasRole = (role: Role) => roleIncludes(useClusterSession().role, role)
