import { useCallback, useEffect, useState } from 'preact/hooks'
import { useClusterSession } from '../use-cluster.ts'

export interface Resource<Value> {
  value: Value | null
  /** Why it is not there, or is old. */
  problem: unknown
  load: () => Promise<void>
}

/** What a path of the API answers; again every `every_ms`, if given. */
export function useResource<Value>(path: string, every_ms?: number): Resource<Value> {
  const { operators } = useClusterSession().watch
  const [value, setValue] = useState<Value | null>(null)
  const [problem, setProblem] = useState<unknown>(null)
  const load = useCallback(async () => {
    try {
      setValue(await operators.request<Value>(path))
      setProblem(null)
    } catch (error) {
      setProblem(error)
    }
  }, [operators, path])
  useEffect(() => {
    void load()
    if (!every_ms) return
    const timer = setInterval(() => document.visibilityState === 'visible' && void load(), every_ms)
    return () => clearInterval(timer)
  }, [load, every_ms])
  return { value, problem, load }
}

/** Does something once at a time, and keeps why it failed. */
export function useAction() {
  const [problem, setProblem] = useState<unknown>(null)
  const [isBusy, setBusy] = useState(false)
  const act = async (what: () => Promise<unknown>) => {
    if (isBusy) return false
    setBusy(true)
    setProblem(null)
    try {
      await what()
      return true
    } catch (error) {
      setProblem(error)
      return false
    } finally {
      setBusy(false)
    }
  }
  return { act, problem, isBusy }
}
