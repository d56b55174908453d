// Agent assist: tasks that the site's LLM runs for an agent.

import type { SiteSchema } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { AssistRequest } from '../../api/types.ts'
import { ApiError } from '../../protocol/api.ts'
import { readEvents } from '../../protocol/http/read-events.ts'
import { FeatureCheck } from './feature-check.ts'

/** Nodes give an LLM 25 s, so a longer stream means that the node is gone. */
const STREAM_MS_MAX = 40_000

export type AssistResult =
  | { text: string; sources: readonly string[] }
  /** The server's English explanation, or empty if it gave none. */
  | { error: string }

type AssistEvent = { text?: string; done?: boolean; sources?: string[]; error?: string }

export class Assist {
  readonly availability: FeatureCheck
  #api: SiteApi

  constructor(api: SiteApi) {
    this.#api = api
    this.availability = new FeatureCheck(async () => (await api.get<SiteSchema<'AssistStatus'>>('assist')).on)
  }

  /** Calls `onText` with the text so far. A stream that breaks off is an error. Never rejects. */
  async run(
    session: string,
    request: AssistRequest,
    signal: AbortSignal,
    onText: (text: string) => void,
  ): Promise<AssistResult> {
    try {
      const reader = (await this.#api.query(`conversations/${session}/assist`, request)).body?.getReader()
      return reader ? await readResult(reader, signal, onText) : { error: '' }
    } catch (error) {
      return { error: (error instanceof ApiError && (await error.problem()).detail) || '' }
    }
  }
}

async function readResult(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  signal: AbortSignal,
  onText: (text: string) => void,
): Promise<AssistResult> {
  // Closing the stream also stops the LLM call on the node.
  const close = () => void reader.cancel().catch(() => {})
  const timer = setTimeout(close, STREAM_MS_MAX)
  signal.addEventListener('abort', close)
  if (signal.aborted) close()
  try {
    let text = ''
    for await (const { data } of readEvents(reader)) {
      const event: AssistEvent = JSON.parse(data)
      if (signal.aborted || event.error !== undefined) return { error: event.error ?? '' }
      if (event.done) return text.trim() ? { text: text.trim(), sources: event.sources ?? [] } : { error: '' }
      text += event.text ?? ''
      onText(text)
    }
    return { error: '' }
  } finally {
    clearTimeout(timer)
    close()
  }
}
