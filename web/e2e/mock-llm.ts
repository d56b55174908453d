// An LLM endpoint in the OpenAI format on loopback. The test writes each response, chunk by chunk.
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { until } from './cluster.ts'

/** Long enough for a leader election. */
const CALL_WITHIN_MS = 30_000

export class LlmCall {
  /** The request body. */
  readonly prompt: string
  #response: ServerResponse

  constructor(prompt: string, response: ServerResponse) {
    this.prompt = prompt
    this.#response = response.writeHead(200, { 'Content-Type': 'text/event-stream' })
  }

  /** The node has hung up, for example because it no longer leads the conversation. */
  get isAbandoned(): boolean {
    return this.#response.destroyed
  }

  write(content: string): void {
    this.#send({ delta: { content } })
  }

  end(content: string): void {
    this.write(content)
    this.#send({ delta: {}, finish_reason: 'stop' })
    this.#response.end('data: [DONE]\n\n')
  }

  #send(choice: object) {
    this.#response.write(`data: ${JSON.stringify({ choices: [{ index: 0, ...choice }] })}\n\n`)
  }
}

export class MockLlm {
  #calls: LlmCall[] = []
  #server = createServer(async (request, response) => {
    const prompt = await text(request)
    this.#calls.push(new LlmCall(prompt, response))
  })

  /** Returns the endpoint's URL. */
  async start(): Promise<string> {
    await new Promise<void>(done => this.#server.listen(0, '127.0.0.1', done))
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  nextCall(): Promise<LlmCall> {
    return until('a node calls the LLM', CALL_WITHIN_MS, () => {
      this.#calls = this.#calls.filter(call => !call.isAbandoned)
      return this.#calls.shift()
    })
  }

  stop(): void {
    this.#server.closeAllConnections()
    this.#server.close()
  }
}
