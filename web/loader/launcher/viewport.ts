// On phones, fixed elements follow the layout viewport. That is larger than the screen when the page is too wide, has
// no viewport tag, or is behind the keyboard. The stage then follows the visual viewport, at the device's own scale.

/** Differences below this many pixels are scrollbars or rounding. */
const TOLERANCE = 20

/** Returns a function to call with each state of the panel. */
export function fitToViewport({ style }: HTMLElement, signal: AbortSignal) {
  const viewport = window.visualViewport
  let isSmall = false
  let isOpen = false
  let fitted = { scale: 0, screenWidth: 0 }

  function fit() {
    if (!viewport) return
    const { scale, width, height, offsetLeft, offsetTop } = viewport
    const screenWidth = width * scale
    // A visitor who pinches the open panel wants to zoom into it.
    const isPinched = scale > fitted.scale + 0.01 && Math.abs(screenWidth - fitted.screenWidth) < TOLERANCE
    if (isOpen && isPinched) return
    fitted = { scale, screenWidth }
    const isLayoutTooLarge = scale < 0.99 || (scale < 1.01 && innerWidth - width > TOLERANCE)
    const followsViewport = isSmall && (isOpen || isLayoutTooLarge)
    style.width = followsViewport ? `${screenWidth}px` : ''
    style.height = followsViewport ? `${height * scale}px` : ''
    style.transform = followsViewport ? `translate(${offsetLeft}px,${offsetTop}px) scale(${1 / scale})` : ''
  }

  for (const event of ['resize', 'scroll']) viewport?.addEventListener(event, fit, { signal })
  return (small: boolean, open: boolean) => {
    if (open !== isOpen || small !== isSmall) fitted.screenWidth = 0
    isSmall = small
    isOpen = open
    fit()
  }
}
