// Parses a stream of Server-Sent Events.

interface StreamEvent {
  name: string
  data: string
}

/** Source: the HTML standard, "Server-sent events". Nodes end every line with \n. */
export async function* readEvents(reader: ReadableStreamDefaultReader<Uint8Array>): AsyncGenerator<StreamEvent> {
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
      // Any other block is a comment, which serves as a keepalive.
      if (data.length > 0) yield { name, data: data.join('\n') }
    }
  }
}

/** Does not match lines with `.` or `$`: those stop at U+2028 and U+2029, which are ordinary text in a stream. */
const valuesOf = (lines: readonly string[], field: string) =>
  lines.filter(line => line.startsWith(field)).map(line => line.slice(field.length).replace(/^ /, ''))
