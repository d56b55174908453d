import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { AssistRequest } from '../api/types.ts'
import { useScreen } from './use-screen.ts'

export type AssistCall =
  | { status: 'running' | 'done'; text: string }
  /** `detail` is the server's English explanation, or empty. */
  | { status: 'failed'; detail: string }

/** Whether the site has an LLM that agents may use. */
export function useHasAssist(): boolean {
  const { availability } = useScreen().desk.assist
  const [isOn, setOn] = useState(availability.isOn)
  useEffect(() => void availability.load().then(setOn), [availability])
  return isOn
}

/** One assist call at a time. It is canceled, and never completes, if `session` changes or the component unmounts. */
export function useAssistCall(session: string) {
  const { assist } = useScreen().desk
  const [call, setCall] = useState<AssistCall | null>(null)
  const running = useRef<AbortController | null>(null)
  const cancel = () => {
    running.current?.abort()
    setCall(null)
  }
  useLayoutEffect(() => cancel, [session])

  const start = async (request: AssistRequest, onDone?: (text: string, sources: readonly string[]) => void) => {
    running.current?.abort()
    running.current = new AbortController()
    const { signal } = running.current
    setCall({ status: 'running', text: '' })
    const result = await assist.run(session, request, signal, text => setCall({ status: 'running', text }))
    if (signal.aborted) return
    if ('error' in result) return setCall({ status: 'failed', detail: result.error })
    setCall({ status: 'done', text: result.text })
    onDone?.(result.text, result.sources)
  }
  return { call, start, cancel }
}
