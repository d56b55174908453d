import { useEffect, useState } from 'preact/hooks'
import type { ComposerState } from './use-composer-state.ts'

interface Replacement {
  field: ComposerState['field']
  before: string
  after: string
  /** The entries that the new text is based on. */
  sources: readonly string[]
}

export type ReplacementState = ReturnType<typeof useReplacement>

/** Replaces the composer's text with a suggestion, and remembers the agent's own text for undo. */
export function useReplacement(composer: ComposerState) {
  const [last, setLast] = useState<Replacement | null>(null)
  const { field, text } = composer
  useEffect(() => setLast(previous => (previous?.field === field && text ? previous : null)), [field, text === ''])
  const current = last?.field === field && text ? last : null
  return {
    current,
    /** False once the agent edits the text, because undo would discard those edits. */
    canUndo: current?.after === text,
    /** Applies to the draft that was shown when this function was created, and only if its text is unchanged. */
    replace(after: string, sources: readonly string[]) {
      composer.update(latest => (latest === text ? after : latest))
      setLast({ field, before: text, after, sources })
    },
    undo() {
      if (current) composer.update(latest => (latest === current.after ? current.before : latest))
      setLast(null)
    },
  }
}
