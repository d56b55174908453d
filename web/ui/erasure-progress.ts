import { useEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../api/schemas.ts'
import type { SiteApi } from '../api/site-api.ts'

type Api = Pick<SiteApi, 'get'>
type Started = Pick<SiteResponse<'Erased'>, 'erasing'>

/** Numbers of conversations. */
export interface ErasureProgress {
  left: number
  all: number
}

const POLL_MS = 500

/** Polls until the customer is erased. Returns false if `signal` ends the polling first. */
export async function waitForErasure(
  api: Api,
  customer: string,
  onProgress: (progress: ErasureProgress) => void,
  signal: AbortSignal,
): Promise<boolean> {
  let all = 1
  while (!signal.aborted) {
    // The erasure continues through an outage, so a failed read is only repeated.
    const preview = await api.get<SiteResponse<'ErasurePreview'>>(`customers/${customer}/erasure`).catch(() => null)
    if (preview?.erasing === false) return !signal.aborted
    if (preview) {
      all = Math.max(all, preview.conversations)
      onProgress({ left: preview.conversations, all })
    }
    await new Promise(resolve => setTimeout(resolve, POLL_MS))
  }
  return false
}

/** Follows an erasure that continues after its response. `follow` returns false if the component is removed first. */
export function useErasureProgress(api: Api) {
  const [progress, setProgress] = useState<ErasureProgress | null>(null)
  const mounted = useRef(new AbortController()).current
  useEffect(() => () => mounted.abort(), [mounted])
  const follow = async (started: Started): Promise<boolean> => {
    // A node of release 0.5.0 omits the list, and responds only when it has finished.
    const customer = started.erasing?.[0]
    if (!customer) return true
    const isErased = await waitForErasure(api, customer, setProgress, mounted.signal)
    setProgress(null)
    return isErased
  }
  return { progress, follow }
}
