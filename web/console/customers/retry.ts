import { isTemporary } from '../../api/site-api.ts'

/** Together, these pauses are longer than a failover takes. */
const PAUSES_MS = [500, 1000, 2000, 4000, 8000]

/** Repeats a request a few times while it fails temporarily. Once `signal` is aborted, no request is sent. */
export async function withRetry<T>(request: () => Promise<T>, signal: AbortSignal, onRetry?: () => void): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    if (signal.aborted) throw new DOMException('The request was canceled', 'AbortError')
    try {
      return await request()
    } catch (error) {
      const pause = PAUSES_MS[attempt]
      if (!isTemporary(error) || pause === undefined) throw error
      onRetry?.()
      await new Promise(resolve => setTimeout(resolve, pause))
    }
  }
}
