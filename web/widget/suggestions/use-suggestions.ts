import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import { isComposing, isSendKey } from '../../ui/keys.ts'

const SHOWN_MAX = 3
/** Only short, single-line drafts get suggestions. Longer ones have details that a suggestion would discard. */
const SHORT_LINE = /^.{2,80}$/u
export const LIST_ID = 'suggested-questions'

type Matcher = (text: string) => string[]
export type Suggestions = ReturnType<typeof useSuggestions>

/** The questions that match the draft. None is selected at first, so Enter sends what the visitor typed. */
export function useSuggestions(chat: ChatActions, draft: string, isOn: boolean) {
  const match = useMatcher(chat, isOn)
  const [isDismissed, setDismissed] = useState(false)
  const [selection, select] = useState<{ list: readonly string[]; at: number } | null>(null)
  useLayoutEffect(() => setDismissed(false), [draft === ''])
  const isActive = isOn && !isDismissed && SHORT_LINE.test(draft)
  const questions = useMemo(() => (isActive && match ? match(draft).slice(0, SHOWN_MAX) : []), [isActive, match, draft])
  const at = selection?.list === questions ? selection.at : -1
  const pick = (question: string) => void chat.send(question)

  /** Returns whether the list handled the key. */
  const handleKey = (event: KeyboardEvent): boolean => {
    if (questions.length === 0 || isComposing(event) || event.shiftKey) return false
    const selected = questions[at]
    if (event.key === 'ArrowDown') select({ list: questions, at: at + 1 < questions.length ? at + 1 : -1 })
    else if (event.key === 'ArrowUp') select({ list: questions, at: (at < 0 ? questions.length : at) - 1 })
    else if (event.key === 'Escape') setDismissed(true)
    else if (selected && isSendKey(event)) pick(selected)
    else return false
    event.preventDefault()
    event.stopPropagation()
    return true
  }
  const fieldProps = questions.length > 0 && {
    'aria-autocomplete': 'list' as const,
    'aria-controls': LIST_ID,
    'aria-activedescendant': at < 0 ? undefined : `${LIST_ID}-${at}`,
  }
  return { questions, at, pick, handleKey, fieldProps }
}

/** The matcher is trained once per page. */
let loading: Promise<Matcher> | undefined

/** Null until the module and the questions have loaded. If they do not, the chat works without suggestions. */
function useMatcher(chat: ChatActions, isOn: boolean): Matcher | null {
  const [match, setMatch] = useState<Matcher | null>(null)
  useEffect(() => {
    if (!isOn || match) return
    loading ??= Promise.all([import('./matcher.ts'), chat.suggestionEntries()]).then(([{ loadMatcher }, entries]) =>
      loadMatcher(entries),
    )
    loading.then(
      loaded => setMatch(() => loaded),
      () => {
        loading = undefined
      },
    )
  }, [isOn])
  return match
}
