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
  /** Empty to keep the saved key, which the API never returns. */
  key: '',
  removesKey: false,
})

export type ConnectorDraft = ReturnType<typeof connectorDraftOf>

export function connectorBody({ on, format, url, model, dailyTokens, assist, key, removesKey }: ConnectorDraft) {
  return {
    kind: 'llm',
    on,
    format,
    url: url.trim(),
    model: format === 'dify' ? '' : model.trim(),
    daily_tokens: Number(dailyTokens),
    assist,
    ...((key.trim() || removesKey) && { key: key.trim() }),
  }
}
