import { useEffect, useRef, useState } from 'preact/hooks'

/** A mouse that has not moved for this long no longer counts as hovering. */
const IDLE_MS = 10_000

/** Whether the mouse is over the list, so that the agent may be about to click a row. */
export function useHover() {
  const [isHovered, setHovered] = useState(false)
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined)
  useEffect(() => () => clearTimeout(timer.current), [])
  return {
    isHovered,
    onPointerMove: (event: PointerEvent) => {
      if (event.pointerType !== 'mouse') return
      clearTimeout(timer.current)
      timer.current = setTimeout(() => setHovered(false), IDLE_MS)
      setHovered(true)
    },
    onPointerLeave: () => setHovered(false),
  }
}
