import { useState } from 'preact/hooks'
import { useAction, useUnsavedWarning } from './use-site.ts'

/** Settings that are edited together and saved by one button. */
export function useDraft<Value extends object>(saved: Value, save: (value: Value) => Promise<unknown>) {
  const [edits, setEdits] = useState<Partial<Value> | null>(null)
  const { act, problem, state } = useAction()
  useUnsavedWarning(edits !== null)
  const value = { ...saved, ...edits }
  return {
    value,
    change: (next: Partial<Value>) => setEdits({ ...edits, ...next }),
    isChanged: edits !== null,
    problem,
    state: edits === null ? state : 'idle',
    save: async () => {
      if (edits !== null && (await act(() => save(value)))) setEdits(null)
    },
  } as const
}
