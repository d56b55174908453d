/** The assist route of the in-memory site. A test writes each event of the newest call. */
export class FakeAssist {
  isOn = false
  /** The newest call has neither ended nor been canceled. */
  isOpen = false
  #stream: ReadableStreamDefaultController<Uint8Array> | undefined

  respond(): Response {
    this.isOpen = true
    const body = new ReadableStream<Uint8Array>({
      start: stream => {
        this.#stream = stream
      },
      cancel: () => {
        this.isOpen = false
      },
    })
    return new Response(body, { headers: { 'Content-Type': 'text/event-stream' } })
  }

  send(...events: readonly object[]): void {
    const text = events.map(event => `data: ${JSON.stringify(event)}\n\n`).join('')
    if (this.isOpen) this.#stream?.enqueue(new TextEncoder().encode(text))
  }

  interrupt(): void {
    this.isOpen = false
    this.#stream?.close()
  }
}
