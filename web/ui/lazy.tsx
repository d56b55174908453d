import type { FunctionComponent, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'

const RETRY_MS = 2000

/** Returns a component whose code loads on first use, or earlier with `preload()`. A failed load is retried. */
export function lazy<Props extends object>(load: () => Promise<FunctionComponent<Props>>) {
  let Loaded: FunctionComponent<Props> | undefined
  let loading: Promise<void> | undefined
  let hasFailed = false
  const listeners = new Set<() => void>()
  const notify = () => {
    for (const listener of listeners) listener()
  }
  const preload = (): Promise<void> => {
    loading ??= load().then(
      component => {
        Loaded = component
        notify()
      },
      () => {
        loading = undefined
        hasFailed = true
        notify()
        return new Promise<void>(done => setTimeout(done, RETRY_MS)).then(preload)
      },
    )
    return loading
  }
  /** Shows `until` while the code loads, and `failed` after an attempt has failed. */
  function Lazy(props: Props & { until?: VNode; failed?: VNode }) {
    const [, rerender] = useState(0)
    // Captured at render time, because the code may finish loading before the effect runs.
    const wasLoaded = Loaded !== undefined
    useEffect(() => {
      if (wasLoaded) return
      const update = () => rerender(count => count + 1)
      listeners.add(update)
      if (Loaded || hasFailed) update()
      void preload()
      return () => void listeners.delete(update)
    }, [])
    return Loaded ? <Loaded {...props} /> : (hasFailed && props.failed) || (props.until ?? null)
  }
  return Object.assign(Lazy, { preload })
}
