import type { Agent, Appearance, Team } from '../../protocol/state.ts'

/** The message that the appearance editor posts to the preview frame. */
export interface PreviewOptions {
  kind: 'preview'
  screen: 'home' | 'form' | 'talk' | 'closed'
  theme: 'light' | 'dark'
  locale: string
  appearance: Appearance
  teams: readonly Team[]
  canChooseTeam: boolean
  agents: readonly Agent[]
  /** The sample messages of the visitor and the agent. */
  said: readonly [string, string]
}
