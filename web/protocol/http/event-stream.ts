// Server-Sent Events from the node, numbered POSTs to it. Not by EventSource: that hides what was answered, and connects
// anew by itself, which is connection.ts's to decide.
import { connectOverHttp } from './requests.ts'

interface StreamEvent {
  name: string
  data: string
}

/** Source: the HTML standard, "Server-sent events". Nodes end every line with \n. */
async function* readEvents(body: ReadableStream<Uint8Array>): AsyncGenerator<StreamEvent> {
  const reader = body.getReader()
  const decoder = new TextDecoder()
  let text = ''
  for (;;) {
    const { done, value } = await reader.read()
    if (done) return
    const blocks = (text + decoder.decode(value, { stream: true })).split('\n\n')
    text = blocks.pop() ?? ''
    for (const block of blocks) {
      const lines = block.split('\n')
      const [name = ''] = valuesOf(lines, 'event:')
      const data = valuesOf(lines, 'data:')
      // Anything else is a comment, which only keeps the network awake.
      if (data.length > 0) yield { name, data: data.join('\n') }
    }
  }
}

/** Does not match lines with `.` or `$`: those stop at U+2028 and U+2029, which are ordinary text in a stream. */
const valuesOf = (lines: readonly string[], field: string) =>
  lines.filter(line => line.startsWith(field)).map(line => line.slice(field.length).replace(/^ /, ''))

export const connectEventStream = connectOverHttp(async ({ base, signal, onOpen, onFrame }) => {
  const answer = await fetch(`${base}v1/sse`, { signal, cache: 'no-store' })
  const isStream = answer.ok && answer.headers.get('Content-Type')?.startsWith('text/event-stream')
  if (!isStream || !answer.body) return
  for await (const { name, data } of readEvents(answer.body)) {
    if (signal.aborted || name === 'closed') return
    if (name === 'connection') onOpen(`${base}v1/sse/${JSON.parse(data).connection}`)
    else onFrame(data)
  }
})
