// The API's types for bots, the knowledge base and LLMs.
import type { Override, SiteResponse, SiteSchema } from '../../api/schemas.ts'
import type { Condition } from '../../ui/conditions/rows.ts'
import type { Visibility } from './visibility.ts'

/** A condition has only the field of its operator. */
export type BotSettings = Override<SiteResponse<'BotSettings'>, { when: readonly Condition[] }>

/** The schema has plain strings for `source` and `state`. */
type ModelStatus = Override<
  SiteResponse<'ModelStatus'>,
  { source: 'trained' | 'file'; state: 'ready' | 'training' | 'empty' | 'failed' }
>

export type Bot = Override<SiteResponse<'BotView'>, { when: readonly Condition[]; model: ModelStatus }>
export type Bots = Override<SiteResponse<'BotList'>, { bots: readonly Bot[] }>
export type TestResult = SiteResponse<'BotTest'>
export type Evaluation = SiteResponse<'BotEvaluation'>
export type BotReport = SiteResponse<'BotReport'>

/** The fields of an entry that a node omits while they have their default values. */
type OptionalField = 'former_names' | 'source' | 'public' | 'agents_only' | 'category' | 'ask' | 'call' | 'buttons'
type AsSent<Response> = Omit<Response, OptionalField> & Pick<SiteSchema<'KnowledgeEntry'>, OptionalField>

export type SavedEntry = AsSent<SiteResponse<'SavedEntry'>>
export type Entry = Omit<SavedEntry, 'similar'>
export type EntryAction = Entry['actions'][number]
export type EntryPage = Override<
  SiteResponse<'EntryPage'>,
  { entries: readonly AsSent<SiteResponse<'CountedEntry'>>[] }
>
export type ImportResult = Override<SiteResponse<'ImportResult'>, { preview: readonly Entry[] }>

export type SourcePreview = Override<SiteResponse<'SourcePreview'>, { entries: readonly Entry[] }>
/** `visibility` is omitted if it is `bots`. */
export type Source = Override<SiteResponse<'SourceView'>, { preview: SourcePreview | null; visibility?: Visibility }>
export type Sources = Override<SiteResponse<'SourceList'>, { sources: readonly Source[] }>

export type ReviewGroup = SiteResponse<'ReviewGroup'>
export type Reviews = SiteResponse<'ReviewQueue'>

/** `extra` is omitted if it is empty. */
export type Connector = Override<SiteResponse<'ConnectorView'>, { extra?: Record<string, unknown> }>
export type Connectors = Override<SiteResponse<'ConnectorList'>, { connectors: readonly Connector[] }>
export type ConnectionTest = SiteResponse<'ConnectorTest'>

export type HttpAction = SiteResponse<'BotActionView'>
export type HttpActions = SiteResponse<'BotActionList'>
