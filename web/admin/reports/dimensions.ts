// The dimensions that a report can be filtered or grouped by.
import type { SiteResponse } from '../../api/schemas.ts'
import { CHANNELS } from '../../ui/channels.ts'
import { useMailboxes } from '../channels/use-mailboxes.ts'
import { type Desk, useNames } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'

export const DIMENSIONS = ['agent', 'team', 'label', 'channel', 'mailbox'] as const
export type Dimension = (typeof DIMENSIONS)[number]

/** The known values of each dimension, with their display names. */
export function useDimensions(): Record<Dimension, ReadonlyMap<string, string>> {
  const t = useWords()
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const labels = useResource<SiteResponse<'Labels'>>('labels').value?.labels ?? []
  const agents = useResource<SiteResponse<'Agents'>>('agents?include_removed=true').value?.agents ?? []
  const removed = new Set(agents.filter(each => each.removed).map(({ agent }) => agent))
  const marked = (agent: string, name: string) => (removed.has(agent) ? t('reports.removed_agent', { name }) : name)
  return {
    agent: new Map(useNames().map(({ agent, name }) => [agent, marked(agent, name)])),
    team: new Map(teams.map(({ team, name }) => [team, name])),
    label: new Map(labels.map(({ label }) => [label, label])),
    channel: new Map(CHANNELS.map(channel => [channel, t(`channel.${channel}`)])),
    mailbox: useMailboxes() ?? new Map(),
  }
}

/** Conversations have no agent or label when they start, so reports by agent or label count resolved ones. */
export const countMetricOf = (dimension: Dimension | undefined) =>
  dimension === 'agent' || dimension === 'label' ? 'closed' : 'opened'
