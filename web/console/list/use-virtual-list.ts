import type { RefObject } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

/** The number of extra rows that are rendered above and below the visible ones. */
const OVERSCAN = 6

export interface VirtualList {
  list: RefObject<HTMLDivElement | null>
  /** A hidden row whose height is measured, because it depends on the user's font size. */
  probe: RefObject<HTMLDivElement | null>
  /** The offset of a row in pixels. That of the row after the last is the height of the list. */
  topOf(index: number): number
  first: number
  end: number
  onScroll(): void
}

/**
 * Returns the range of the `count` rows to render. It scrolls to the row `activeIndex` whenever that changes.
 * `heightOf` gives a row's height as a multiple of the measured one. It is called for every row, so long lists pass null.
 */
export function useVirtualList(
  count: number,
  activeIndex: number,
  heightOf: ((index: number) => number) | null,
): VirtualList {
  const list = useRef<HTMLDivElement>(null)
  const probe = useRef<HTMLDivElement>(null)
  const [rowHeight, setRowHeight] = useState(60)
  const [range, setRange] = useState({ first: 0, end: 20 })

  const tops = [0]
  for (let at = 0; heightOf && at < count; at++) tops.push((tops[at] ?? 0) + Math.round(heightOf(at) * rowHeight))
  const topOf = (index: number) => tops[index] ?? index * rowHeight
  // A ref, because the observer below outlives this render.
  const indexAt = useRef<(offset: number) => number>(() => 0)
  indexAt.current = offset => {
    const after = tops.findIndex(top => top > offset)
    return after >= 0 ? after - 1 : tops.length - 1 + Math.floor((offset - (tops.at(-1) ?? 0)) / rowHeight)
  }

  const updateRange = () => {
    const element = list.current
    if (!element) return
    const first = Math.max(0, indexAt.current(element.scrollTop) - OVERSCAN)
    const end = indexAt.current(element.scrollTop + element.clientHeight) + 1 + OVERSCAN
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
    const top = topOf(activeIndex)
    const bottom = topOf(activeIndex + 1)
    if (top < element.scrollTop) element.scrollTop = top
    else if (bottom > element.scrollTop + element.clientHeight) element.scrollTop = bottom - element.clientHeight
  }, [activeIndex, rowHeight])
  return { list, probe, topOf, first: range.first, end: Math.min(range.end, count), onScroll: updateRange }
}
