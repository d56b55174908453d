// Server-Sent Events from the node, numbered POSTs to it. Not by EventSource: that hides what was answered, and connects
// anew by itself, which is connection.ts's to decide.
import { readEvents } from './read-events.ts'
import { connectOverHttp } from './requests.ts'

export const connectEventStream = connectOverHttp(async ({ base, signal, onOpen, onFrame }) => {
  const answer = await fetch(`${base}v1/sse`, { signal, cache: 'no-store' })
  const isStream = answer.ok && answer.headers.get('Content-Type')?.startsWith('text/event-stream')
  if (!isStream || !answer.body) return
  for await (const { name, data } of readEvents(answer.body.getReader())) {
    if (signal.aborted || name === 'closed') return
    if (name === 'connection') onOpen(`${base}v1/sse/${JSON.parse(data).connection}`)
    else onFrame(data)
  }
})
