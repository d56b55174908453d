import { useEffect, useRef, useState } from 'preact/hooks'

/** A mouse that rests for so long points at nothing. */
const RESTS_AFTER_MS = 10_000

/** Whether somebody is about to press a row. */
export function useHover() {
  const [isPointed, setPointed] = useState(false)
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined)
  useEffect(() => () => clearTimeout(timer.current), [])
  return {
    isPointed,
    onPointerMove: (event: PointerEvent) => {
      if (event.pointerType !== 'mouse') return
      clearTimeout(timer.current)
      timer.current = setTimeout(() => setPointed(false), RESTS_AFTER_MS)
      setPointed(true)
    },
    onPointerLeave: () => setPointed(false),
  }
}
