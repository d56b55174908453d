import { useCallback, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

const NEAR_END = 60
const NEAR_TOP = 240

/**
 * Keeps the scroll position of a message log. It follows new messages while the user is at the end, and stays on the
 * same message when earlier ones are added. `first` and `last` are the keys of the first and last items. `isMine` means
 * that the user wrote the last one.
 */
export function useScroll(first: string | undefined, last: string | undefined, isMine: boolean, onTop: () => void) {
  const log = useRef<HTMLDivElement>(null)
  const isAtEnd = useRef(true)
  const top = useRef(0)
  const before = useRef({ first, height: 0 })
  const [hasMore, setHasMore] = useState(false)

  const toEnd = useCallback(() => {
    isAtEnd.current = true
    setHasMore(false)
    if (log.current) log.current.scrollTop = log.current.scrollHeight
  }, [])

  useLayoutEffect(() => {
    const element = log.current
    if (!element) return
    if (isAtEnd.current) element.scrollTop = element.scrollHeight
    else if (before.current.first !== first) element.scrollTop += element.scrollHeight - before.current.height
    before.current = { first, height: element.scrollHeight }
  })
  useEffect(() => {
    if (isMine) toEnd()
    else if (!isAtEnd.current) setHasMore(true)
  }, [last])
  // Also load earlier messages when the content is too short to scroll.
  useEffect(() => {
    if (log.current && log.current.scrollTop < NEAR_TOP) onTop()
  })

  // Keep the end visible when the composer grows, the keyboard opens or an image loads.
  useEffect(() => {
    const element = log.current
    if (!element || typeof ResizeObserver === 'undefined') return
    const observer = new ResizeObserver(() => {
      if (isAtEnd.current) element.scrollTop = element.scrollHeight
    })
    observer.observe(element)
    if (element.firstElementChild) observer.observe(element.firstElementChild)
    return () => observer.disconnect()
  }, [])

  const onScroll = () => {
    const element = log.current
    if (!element) return
    // Auto-scrolling stops only when the user scrolls up, not when the layout around the log changes.
    const isNearEnd = element.scrollHeight - element.scrollTop - element.clientHeight < NEAR_END
    if (isNearEnd || element.scrollTop < top.current) isAtEnd.current = isNearEnd
    top.current = element.scrollTop
    if (isAtEnd.current) setHasMore(false)
    if (element.scrollTop < NEAR_TOP) onTop()
  }
  return { log, onScroll, toEnd, hasMore }
}
