// An experiment's settings, and how they convert to and from the editor's fields.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import { type Clause, type Condition, clauseOf, conditionOf } from '../../ui/conditions/rows.ts'
import { filledTexts } from '../appearance/settings.ts'
import type { Metric } from '../reports/figure.ts'

/** A condition has only the field of its operator. */
export type Experiment = Override<SiteResponse<'ExperimentView'>, { when: readonly Condition[] }>
export type ExperimentList = Override<SiteResponse<'ExperimentList'>, { experiments: readonly Experiment[] }>
export type Report = SiteResponse<'ExperimentReport'>
export type MetricName = keyof Report['variants'][number]['metrics']

/**
 * The percentage is text while it is edited. A saved variant keeps its name, because its results are stored under it.
 */
export type VariantDraft = Override<Experiment['variants'][number], { percent: string }> & { isSaved: boolean }

export const experimentPath = (name: string) => `experiments/${encodeURIComponent(name)}`

/** The list behind each metric. A share lists the visitors who make it up, and any other metric lists its samples. */
export const LISTS = {
  converted: { metric: 'converted', isShare: true },
  chatted: { metric: 'opened', isShare: true },
  resolved_by_bot: { metric: 'bot_resolved', isShare: true },
  handed_off: { metric: 'bot_handed_off', isShare: true },
  rating: { metric: 'rated', isShare: false },
  first_response_ms: { metric: 'first_response', isShare: false },
  resolution_ms: { metric: 'resolution', isShare: false },
} as const satisfies Record<MetricName, { metric: Metric; isShare: boolean }>

/** Selects a variant in the list behind a figure. */
export const variantQuery = (experiment: string, variant: string) => ({ variant: `${experiment}:${variant}` })

export const newVariant = (name: string): VariantDraft => ({
  name,
  percent: '10',
  bot: null,
  skip_bots: false,
  team: null,
  greeting: {},
  isSaved: false,
})

export const draftOf = (experiment: Experiment | null) => ({
  name: experiment?.name ?? '',
  on: experiment?.on ?? true,
  goal: experiment?.goal ?? '',
  when: (experiment?.when ?? []).map(clauseOf) as readonly Clause[],
  variants: experiment
    ? experiment.variants.map(
        (variant): VariantDraft => ({ ...variant, percent: String(variant.percent), isSaved: true }),
      )
    : ['control', 'new'].map(newVariant),
})

export type ExperimentDraft = ReturnType<typeof draftOf>

/** The control gets the remaining percentage, so a rollout needs only one number to change. */
export const controlPercent = (variants: readonly VariantDraft[]) =>
  variants.slice(1).reduce((rest, { percent }) => rest - Number(percent), 100)

export const bodyOf = ({ on, goal, when, variants }: ExperimentDraft) => ({
  on,
  goal: goal.trim() || null,
  when: when.map(conditionOf),
  variants: variants.map(({ isSaved: _, ...variant }, index) => ({
    ...variant,
    percent: index === 0 ? controlPercent(variants) : Number(variant.percent),
    greeting: filledTexts(variant.greeting),
  })),
})
