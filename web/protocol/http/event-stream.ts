// Receives frames as Server-Sent Events and sends them in numbered POSTs. It avoids `EventSource`, which hides the
// response and reconnects automatically. Reconnecting is the job of connection.ts.
import { readEvents } from './read-events.ts'
import { connectOverHttp } from './requests.ts'

export const connectEventStream = connectOverHttp(async ({ base, signal, onOpen, onFrame }) => {
  const response = await fetch(`${base}v1/sse`, { signal, cache: 'no-store' })
  const isStream = response.ok && response.headers.get('Content-Type')?.startsWith('text/event-stream')
  if (!isStream || !response.body) return
  for await (const { name, data } of readEvents(response.body.getReader())) {
    if (signal.aborted || name === 'closed') return
    if (name === 'connection') onOpen(`${base}v1/sse/${JSON.parse(data).connection}`)
    else onFrame(data)
  }
})
