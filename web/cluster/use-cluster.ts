import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { useStore } from '../ui/store.ts'
import type { ClusterPoller, ClusterState } from './api/poller.ts'
import type { Role } from './api/types.ts'

interface ClusterSession {
  watch: ClusterPoller
  role: Role
  /** Logs out. */
  leave: () => void
}

export const ClusterContext = createContext<ClusterSession | null>(null)

export function useClusterSession(): ClusterSession {
  const opened = useContext(ClusterContext)
  if (!opened) throw new Error('this component requires a signed-in operator')
  return opened
}

export const useCluster = (): ClusterState => useStore(useClusterSession().watch)

const ROLES: readonly Role[] = ['monitor', 'viewer', 'operator', 'admin']

/** Whether who has one role may do what needs the other. */
export const roleIncludes = (has: Role, needed: Role) => ROLES.indexOf(has) >= ROLES.indexOf(needed)

export const useHasRole = (role: Role) => roleIncludes(useClusterSession().role, role)
