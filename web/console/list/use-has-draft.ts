import { useEffect, useState } from 'preact/hooks'
import { useScreen } from '../use-screen.ts'

/** Whether the agent has unsent text in a conversation. Re-renders only when that changes, not on every keystroke. */
export function useHasDraft(session: string): boolean {
  const { drafts } = useScreen().desk
  const read = () => Boolean(drafts.get(session).reply.trim() || drafts.get(session).note.trim())
  const [, setLast] = useState(read)
  useEffect(() => {
    setLast(read())
    return drafts.subscribe(() => setLast(read()))
  }, [drafts, session])
  return read()
}
