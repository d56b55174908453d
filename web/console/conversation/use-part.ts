import { useLayoutEffect } from 'preact/hooks'
import type { Part } from '../desk/pane.ts'
import { useScreen } from '../use-screen.ts'

/** Keeps a part of the conversation's state loaded. The parts of one render share the conversation's request. */
export function usePart(session: string, part: Part, isNeeded = true): void {
  const { pane } = useScreen().desk.conversation(session)
  useLayoutEffect(() => (isNeeded ? pane.watch(part) : undefined), [pane, part, isNeeded])
}
