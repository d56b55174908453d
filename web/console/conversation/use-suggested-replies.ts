import { useEffect, useState } from 'preact/hooks'
import type { SuggestedReply } from '../../api/types.ts'
import { findLast } from '../../ui/list.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'

const PAUSE_MS = 200
/** A longer text is a reply that the agent is writing, not a search for one. */
const QUERY_CHARS_MAX = 100

export interface SuggestedReplies {
  choices: readonly SuggestedReply[]
  at: number
  select(at: number): void
  /** Hides the suggestions until the reply is cleared or the visitor writes again. */
  close(): void
}

/** Suggestions for the visitor's unanswered message while the reply is empty, and for the reply's text otherwise. */
export function useSuggestedReplies(
  { session, items }: ConversationState,
  text: string,
  isEnabled: boolean,
): SuggestedReplies | null {
  const { suggestedReplies } = useScreen().desk
  const [found, setFound] = useState<{ topic: string; choices: readonly SuggestedReply[]; at: number } | null>(null)
  const [closedTopic, setClosedTopic] = useState('')
  const query = text.trim()
  const last = findLast(items, ({ kind }) => kind === 'message')
  const question = last?.kind === 'message' && last.from === 'visitor' && last.text ? last.key : null
  // Results stay visible while the topic is the same, so that the list does not flicker with each key.
  const topic = query ? `${session} typed` : `${session} ${question}`
  const isSearch = query.length > 1 && query.length <= QUERY_CHARS_MAX && !text.includes('\n')
  const isWanted = isEnabled && closedTopic !== topic && (query ? isSearch : question !== null)

  useEffect(() => setClosedTopic(closed => (closed === topic ? closed : '')), [topic])
  useEffect(() => {
    if (!isWanted) return setFound(null)
    let isCurrent = true
    const timer = setTimeout(async () => {
      const choices = await suggestedReplies.find(session, query)
      if (isCurrent) setFound({ topic, choices, at: 0 })
    }, PAUSE_MS)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [isWanted, topic, query])

  if (!isWanted || found?.topic !== topic || found.choices.length === 0) return null
  return { ...found, select: at => setFound({ ...found, at }), close: () => setClosedTopic(topic) }
}

/** Returns whether the key was handled. Enter is never handled here, so it still sends what the agent typed. */
export function handleReplyKey(
  { key, shiftKey }: KeyboardEvent,
  { choices, at, select }: SuggestedReplies,
  onPick: (reply: SuggestedReply) => void,
): boolean {
  const choice = choices[at]
  if (shiftKey || !choice) return false
  if (key === 'Tab') onPick(choice)
  else if (key === 'ArrowDown' && at < choices.length - 1) select(at + 1)
  else if (key === 'ArrowUp' && at > 0) select(at - 1)
  else return false
  return true
}
