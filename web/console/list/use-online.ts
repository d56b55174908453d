import { useEffect, useMemo } from 'preact/hooks'
import { useStore } from '../../ui/store.ts'
import { useScreen } from '../use-screen.ts'

/** Returns the sessions whose visitor has a page open. */
export function useOnline(sessions: readonly string[]): ReadonlySet<string> {
  const { online } = useScreen().desk
  useStore(online)
  useEffect(() => online.setVisible(sessions), [[...sessions].sort().join()])
  useEffect(() => () => online.setVisible([]), [])
  return useMemo(() => new Set(online.state), [online.state])
}
