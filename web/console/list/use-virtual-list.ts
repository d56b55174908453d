import type { RefObject } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

/** The number of extra rows that are rendered above and below the visible ones. */
const OVERSCAN = 6

export interface VirtualList {
  list: RefObject<HTMLDivElement | null>
  /** A hidden row whose height is measured, because it depends on the user's font size. */
  probe: RefObject<HTMLDivElement | null>
  rowHeight: number
  first: number
  end: number
  onScroll(): void
}

/** Returns the range of the `count` rows to render. It scrolls to the row `activeIndex` whenever that changes. */
export function useVirtualList(count: number, activeIndex: number): VirtualList {
  const list = useRef<HTMLDivElement>(null)
  const probe = useRef<HTMLDivElement>(null)
  const [rowHeight, setRowHeight] = useState(60)
  const [range, setRange] = useState({ first: 0, end: 20 })

  const updateRange = () => {
    const element = list.current
    if (!element) return
    const first = Math.max(0, Math.floor(element.scrollTop / rowHeight) - OVERSCAN)
    const end = Math.ceil((element.scrollTop + element.clientHeight) / rowHeight) + OVERSCAN
    // The range changes in steps of a few rows, so that scrolling does not render for every pixel.
    setRange(previous =>
      Math.abs(previous.first - first) < OVERSCAN / 2 && Math.abs(previous.end - end) < OVERSCAN / 2
        ? previous
        : { first, end },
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
      updateRange()
    })
    observer.observe(element)
    return () => observer.disconnect()
  }, [rowHeight])
  useLayoutEffect(() => {
    const element = list.current
    if (!element || activeIndex < 0) return
    const top = activeIndex * rowHeight
    if (top < element.scrollTop) element.scrollTop = top
    else if (top + rowHeight > element.scrollTop + element.clientHeight)
      element.scrollTop = top + rowHeight - element.clientHeight
  }, [activeIndex, rowHeight])
  return { list, probe, rowHeight, first: range.first, end: Math.min(range.end, count), onScroll: updateRange }
}
