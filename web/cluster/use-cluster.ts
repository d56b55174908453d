import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { useStore } from '../ui/store.ts'
import type { Role } from './api/types.ts'
import type { ClusterState, ClusterWatch } from './api/watch.ts'

interface Opened {
  watch: ClusterWatch
  role: Role
  /** Logs out. */
  leave: () => void
}

export const ClusterContext = createContext<Opened | null>(null)

export function useOpened(): Opened {
  const opened = useContext(ClusterContext)
  if (!opened) throw new Error('this component requires a signed-in operator')
  return opened
}

export const useCluster = (): ClusterState => useStore(useOpened().watch)

const ROLES: readonly Role[] = ['monitor', 'viewer', 'operator', 'admin']

/** Whether who has one role may do what needs the other. */
export const includes = (has: Role, needed: Role) => ROLES.indexOf(has) >= ROLES.indexOf(needed)

export const useMay = (role: Role) => includes(useOpened().role, role)
