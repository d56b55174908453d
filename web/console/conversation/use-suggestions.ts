import { useEffect, useState } from 'preact/hooks'
import type { ConversationView } from '../../api/types.ts'
import type { Mode } from '../desk/drafts.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { findSuggestions, queryAtCaret, type Suggestion } from './suggest.ts'
import { fillVariables } from './variables.ts'

export interface Suggestions {
  kind: 'canned' | 'macro' | 'colleague'
  query: string
  choices: readonly Suggestion[]
  canRunMacros: boolean
  at: number
  from: number
  to: number
  move(by: number): void
  close(): void
}

/** What is offered for the text before the caret; null: nothing was asked for, or it was put away. */
export function useSuggestions(
  view: ConversationView | null,
  text: string,
  caret: number,
  mode: Mode,
  canRunMacros: boolean,
): Suggestions | null {
  const { replies, account } = useScreen().desk
  const { people } = useDesk()
  const [, setLoaded] = useState(replies.known)
  const [at, setAt] = useState(0)
  const [closed, setClosed] = useState('')
  const asked = queryAtCaret(text, caret, mode)
  const sought = asked && (asked.kind !== 'macro' || canRunMacros) ? asked : null
  const what = sought ? `${sought.kind} ${sought.from}` : ''
  useEffect(() => {
    if (what) void replies.load().then(setLoaded)
    else setClosed('')
  }, [what])
  useEffect(() => setAt(0), [what, sought?.query])
  if (!sought || closed === what) return null
  const values = { view, site: account.site, username: account.name, displayName: replies.known.displayName }
  const choices = findSuggestions(sought, { ...replies.known, people }).map(choice =>
    choice.canned ? { ...choice, text: fillVariables(choice.text, values) } : choice,
  )
  // Somebody who writes `1/2` or a path wants nothing.
  if (choices.length === 0 && (sought.query || sought.isInSentence)) return null
  return {
    ...sought,
    choices,
    canRunMacros,
    at: Math.min(at, Math.max(0, choices.length - 1)),
    move: by => setAt(was => (was + by + choices.length) % Math.max(1, choices.length)),
    close: () => setClosed(what),
  }
}
