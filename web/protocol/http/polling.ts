// Long-polling: each answer brings what has happened since the one before, and the next request says which one that was.
import { connectOverHttp, pause, request } from './requests.ts'

/** Should a proxy answer in the node's stead, at once and with nothing, this keeps the loop cool. */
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
  const address = `${base}v1/poll/${connection}`
  onOpen(address)
  for (let after = 0, failed = 0; ; ) {
    const answer = await request(`${address}?after=${after}`, { signal })
    // An answer that breaks off in its middle comes again, too.
    const told: PollResponse | null = await answer.json().catch(() => null)
    if (signal.aborted) return
    if (!told && ++failed > 3) return
    if (!told?.frames.length) await pause(PAUSE_MS)
    if (!told) continue
    failed = 0
    if (told.next > after) for (const frame of told.frames) onFrame(JSON.stringify(frame))
    if (told.closed) return
    after = told.next
  }
})
