import type { RefObject } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

/** Rows drawn above and below those in sight. */
const BESIDE = 6

export interface VirtualList {
  list: RefObject<HTMLDivElement | null>
  /** As high as a row, to be measured: texts may be larger than ours. */
  probe: RefObject<HTMLDivElement | null>
  rowHeight: number
  first: number
  end: number
  onScroll(): void
}

/** Which of `count` rows are to be drawn, however many there are. `shown` is scrolled to when it changes. */
export function useVirtualList(count: number, shown: number): VirtualList {
  const list = useRef<HTMLDivElement>(null)
  const probe = useRef<HTMLDivElement>(null)
  const [rowHeight, setRowHeight] = useState(60)
  const [range, setRange] = useState({ first: 0, end: 20 })

  const look = () => {
    const element = list.current
    if (!element) return
    const first = Math.max(0, Math.floor(element.scrollTop / rowHeight) - BESIDE)
    const end = Math.ceil((element.scrollTop + element.clientHeight) / rowHeight) + BESIDE
    // Drawn again a few rows at a time, not at each pixel.
    setRange(was =>
      Math.abs(was.first - first) < BESIDE / 2 && Math.abs(was.end - end) < BESIDE / 2 ? was : { first, end },
    )
  }
  useLayoutEffect(() => {
    const height = probe.current?.offsetHeight
    if (height) setRowHeight(height)
  }, [])
  useEffect(() => {
    const element = list.current
    if (!element) return
    const observer = new ResizeObserver(() => {
      const height = probe.current?.offsetHeight
      if (height) setRowHeight(height)
      look()
    })
    observer.observe(element)
    return () => observer.disconnect()
  }, [rowHeight])
  useLayoutEffect(() => {
    const element = list.current
    if (!element || shown < 0) return
    const top = shown * rowHeight
    if (top < element.scrollTop) element.scrollTop = top
    else if (top + rowHeight > element.scrollTop + element.clientHeight)
      element.scrollTop = top + rowHeight - element.clientHeight
  }, [shown, rowHeight])
  return { list, probe, rowHeight, first: range.first, end: Math.min(range.end, count), onScroll: look }
}
