// LLM connectors, and how they convert to and from the editor's fields.
import { useResource } from '../site/use-site.ts'
import type { Connector, Connectors } from './types.ts'

export const FORMATS = ['openai', 'dify', 'coze'] as const

export const connectorPath = (name: string) => `connectors/${encodeURIComponent(name)}`

export const llmsOf = ({ connectors }: Connectors) => connectors.filter(({ kind }) => kind === 'llm')

export const useLlms = () => llmsOf(useResource<Connectors>('connectors').value ?? { connectors: [] })

export const connectorDraftOf = (connector: Connector | null) => ({
  name: connector?.name ?? '',
  on: connector?.on ?? true,
  format: connector?.format ?? 'openai',
  url: connector?.url ?? '',
  model: connector?.model ?? '',
  /** Empty for no limit. */
  dailyTokens: String(connector?.daily_tokens || ''),
  assist: connector?.assist ?? false,
  mask: connector?.mask ?? true,
  /** A JSON object, or empty. */
  extra: connector?.extra ? JSON.stringify(connector.extra, null, 2) : '',
  /** Empty to keep the saved key, which the API never returns. */
  key: '',
  removesKey: false,
})

export type ConnectorDraft = ReturnType<typeof connectorDraftOf>

/** Returns null if the text is neither empty nor a JSON object. */
export function parseExtra(text: string): object | null {
  try {
    const value: unknown = JSON.parse(text.trim() || '{}')
    return typeof value === 'object' && !Array.isArray(value) ? value : null
  } catch {
    return null
  }
}

export function connectorBody(draft: ConnectorDraft) {
  const { on, format, url, model, dailyTokens, assist, mask, extra, key, removesKey } = draft
  return {
    kind: 'llm',
    on,
    format,
    url: url.trim(),
    model: format === 'dify' ? '' : model.trim(),
    daily_tokens: Number(dailyTokens),
    assist,
    mask,
    extra: parseExtra(extra),
    ...((key.trim() || removesKey) && { key: key.trim() }),
  }
}
