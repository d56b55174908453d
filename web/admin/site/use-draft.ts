import { useState } from 'preact/hooks'
import { useAction, useUnsavedWarning } from './use-site.ts'

/** Settings that are edited together and saved by one button. */
export function useDraft<Value extends object>(saved: Value, save: (value: Value) => Promise<unknown>) {
  const [part, setPart] = useState<Partial<Value> | null>(null)
  const { act, problem, state } = useAction()
  useUnsavedWarning(part !== null)
  const value = { ...saved, ...part }
  return {
    value,
    change: (next: Partial<Value>) => setPart({ ...part, ...next }),
    isChanged: part !== null,
    problem,
    state: part === null ? state : 'idle',
    save: async () => {
      if (part !== null && (await act(() => save(value)))) setPart(null)
    },
  } as const
}
