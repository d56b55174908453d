// Long-polling: each response has the frames since the previous one, and the next request acknowledges it.
import { connectOverHttp, pause, request } from './requests.ts'

/** Prevents a busy loop if a proxy returns empty responses immediately. */
const PAUSE_MS = 100

interface PollResponse {
  next: number
  frames: unknown[]
  closed?: number
}

export const connectPolling = connectOverHttp(async ({ base, signal, onOpen, onFrame }) => {
  const opened = await fetch(`${base}v1/poll`, { method: 'POST', signal, cache: 'no-store' })
  const { connection } = await opened.json()
  if (!connection) return
  const url = `${base}v1/poll/${connection}`
  onOpen(url)
  for (let after = 0, failures = 0; ; ) {
    const response = await request(`${url}?after=${after}`, { signal })
    // A truncated response is requested again.
    const batch: PollResponse | null = await response.json().catch(() => null)
    if (signal.aborted) return
    if (!batch && ++failures > 3) return
    if (!batch?.frames.length) await pause(PAUSE_MS)
    if (!batch) continue
    failures = 0
    if (batch.next > after) for (const frame of batch.frames) onFrame(JSON.stringify(frame))
    if (batch.closed) return
    after = batch.next
  }
})
