import { useEffect, useState } from 'preact/hooks'
import type { ConversationState } from '../desk/conversation.ts'
import type { Mode } from '../desk/drafts.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { findSuggestions, queryAtCaret, type Suggestion } from './suggest.ts'
import { fillVariables, valuesOf } from './variables.ts'

export interface Suggestions {
  kind: 'canned' | 'macro' | 'colleague'
  query: string
  choices: readonly Suggestion[]
  canRunMacros: boolean
  isLoading: boolean
  at: number
  from: number
  to: number
  move(by: number): void
  close(): void
}

/** Returns the suggestions for the text before the caret, or null if there is no query or the agent closed the list. */
export function useSuggestions(
  conversation: ConversationState,
  text: string,
  caret: number,
  mode: Mode,
  canRunMacros: boolean,
): Suggestions | null {
  const { desk } = useScreen()
  const { replies } = desk
  const { people } = useDesk()
  const [isLoading, setLoading] = useState(true)
  const [at, setAt] = useState(0)
  const [closed, setClosed] = useState('')
  // A macro command stays one wherever the caret is, as in a restored draft.
  const atEnd = queryAtCaret(text, text.length, mode)
  const typedQuery = queryAtCaret(text, caret, mode) ?? (atEnd?.kind === 'macro' ? atEnd : null)
  const activeQuery = typedQuery && (typedQuery.kind !== 'macro' || canRunMacros) ? typedQuery : null
  const queryKey = activeQuery ? `${activeQuery.kind} ${activeQuery.from}` : ''
  useEffect(() => {
    setLoading(true)
    if (queryKey) void replies.load().then(() => setLoading(false))
    else setClosed('')
  }, [queryKey])
  useEffect(() => setAt(0), [queryKey, activeQuery?.query])
  if (!activeQuery || closed === queryKey) return null
  const values = valuesOf(desk, conversation)
  const choices = findSuggestions(activeQuery, { ...replies.cached, people }).map(choice =>
    choice.canned ? { ...choice, text: fillVariables(choice.text, values) } : choice,
  )
  // Text such as `1/2` or a path is not a query, so do not show an empty list for it.
  // The list of macros stays, because it keeps Enter from sending a mistyped command.
  if (choices.length === 0 && activeQuery.kind !== 'macro' && (activeQuery.query || activeQuery.isInSentence))
    return null
  return {
    ...activeQuery,
    choices,
    canRunMacros,
    isLoading,
    at: Math.min(at, Math.max(0, choices.length - 1)),
    move: by => setAt(previous => (previous + by + choices.length) % Math.max(1, choices.length)),
    close: () => setClosed(queryKey),
  }
}
