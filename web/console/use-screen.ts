import { createContext } from 'preact'
import { useContext, useEffect, useState } from 'preact/hooks'
import { useStore } from '../ui/store.ts'
import type { Screen } from './screen.ts'

export const ScreenContext = createContext<Screen | null>(null)

/** Returns the `Screen` of the enclosing `Workspace`. */
export function useScreen(): Screen {
  const screen = useContext(ScreenContext)
  if (!screen) throw new Error('useScreen must be called inside Workspace')
  return screen
}

export const useDesk = () => useStore(useScreen().desk)

/** Whether the one-column layout is in use. The breakpoint matches console.css. */
export const isPhone = () => matchMedia('(max-width: 700px)').matches

/** Returns the current time, and re-renders at this interval. */
export function useNow(every_ms: number): number {
  const [now, setNow] = useState(Date.now)
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), every_ms)
    return () => clearInterval(timer)
  }, [every_ms])
  return now
}
