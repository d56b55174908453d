import type { FunctionComponent, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'

const RETRY_MS = 2000

/** Returns a component whose code loads on first use, or earlier with `preload()`. A failed load is retried. */
export function lazy<Props extends object>(load: () => Promise<FunctionComponent<Props>>) {
  let Loaded: FunctionComponent<Props> | undefined
  let loading: Promise<void> | undefined
  const preload = (): Promise<void> => {
    loading ??= load().then(
      component => {
        Loaded = component
      },
      () => {
        loading = undefined
        return new Promise<void>(done => setTimeout(done, RETRY_MS)).then(preload)
      },
    )
    return loading
  }
  function Lazy(props: Props & { until?: VNode }) {
    const [, rerender] = useState(0)
    // Captured at render time, because the code may finish loading before the effect runs.
    const wasLoaded = Loaded !== undefined
    useEffect(() => {
      let isMounted = true
      if (!wasLoaded) preload().then(() => isMounted && rerender(1))
      return () => {
        isMounted = false
      }
    }, [])
    return Loaded ? <Loaded {...props} /> : (props.until ?? null)
  }
  return Object.assign(Lazy, { preload })
}
