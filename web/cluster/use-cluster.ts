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

/** Returns whether `role` includes the permissions of `required`. */
export const roleIncludes = (role: Role, required: Role) => ROLES.indexOf(role) >= ROLES.indexOf(required)

export const useHasRole = (role: Role) => roleIncludes(useClusterSession().role, role)
