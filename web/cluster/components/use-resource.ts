import { useCallback, useEffect, useState } from 'preact/hooks'
import { useClusterSession } from '../use-cluster.ts'

export interface Resource<Value> {
  value: Value | null
  /** The error of the latest request. If it is set, `value` is missing or stale. */
  problem: unknown
  load: () => Promise<void>
}

/** Fetches an API path, and polls it if `interval_ms` is given. */
export function useResource<Value>(path: string, interval_ms?: number): Resource<Value> {
  const { client } = useClusterSession().poller
  const [value, setValue] = useState<Value | null>(null)
  const [problem, setProblem] = useState<unknown>(null)
  const load = useCallback(async () => {
    try {
      setValue(await client.request<Value>(path))
      setProblem(null)
    } catch (error) {
      setProblem(error)
    }
  }, [client, path])
  useEffect(() => {
    void load()
    if (!interval_ms) return
    const timer = setInterval(() => document.visibilityState === 'visible' && void load(), interval_ms)
    return () => clearInterval(timer)
  }, [load, interval_ms])
  return { value, problem, load }
}

/** Runs one action at a time, and keeps its error if it fails. */
export function useAction() {
  const [problem, setProblem] = useState<unknown>(null)
  const [isBusy, setBusy] = useState(false)
  const act = async (work: () => Promise<unknown>) => {
    if (isBusy) return false
    setBusy(true)
    setProblem(null)
    try {
      await work()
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
