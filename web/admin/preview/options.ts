import type { Agent, Appearance, Team } from '../../protocol/state.ts'

/** What the page of the preview is told to show. */
export interface PreviewOptions {
  kind: 'preview'
  screen: 'home' | 'form' | 'talk' | 'closed'
  theme: 'light' | 'dark'
  locale: string
  appearance: Appearance
  teams: readonly Team[]
  canChooseTeam: boolean
  agents: readonly Agent[]
  /** What the visitor and the agent say in the conversation. */
  said: readonly [string, string]
}
