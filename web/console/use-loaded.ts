import { useEffect, useState } from 'preact/hooks'
import { isTemporary } from '../api/site-api.ts'

const RETRY_MS = 3000

/**
 * Returns the result of `load` for this key: undefined while it loads, and null after a failure. A temporary failure is
 * retried. A null key loads nothing.
 */
export function useLoaded<Value>(key: string | null, load: () => Promise<Value>, delay_ms = 0) {
  const [loaded, setLoaded] = useState<{ key: string; value: Value | null } | null>(null)
  useEffect(() => {
    if (key === null) return
    let isWanted = true
    const run = () =>
      load().then(
        value => isWanted && setLoaded({ key, value }),
        error => {
          if (!isWanted) return
          setLoaded({ key, value: null })
          if (isTemporary(error)) timer = setTimeout(run, RETRY_MS)
        },
      )
    let timer = setTimeout(run, delay_ms)
    return () => {
      isWanted = false
      clearTimeout(timer)
    }
  }, [key])
  return loaded?.key === key ? loaded?.value : undefined
}
