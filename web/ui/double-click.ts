const CONTROLS = 'button, a[href], [role="option"]'

/**
 * Ignores the rest of a double click if its first click put another control under the pointer, such as the next row's
 * button, or Done instead of Save. A control that stays the same can still be clicked quickly.
 */
export function guardDoubleClicks(): void {
  let first: { control: Element | null; text: string | null | undefined } | undefined
  const check = (event: MouseEvent) => {
    const control = event.target instanceof Element ? event.target.closest(CONTROLS) : null
    const text = control?.textContent
    if (event.detail < 2) first = { control, text }
    else if (control && first?.control && (control !== first.control || text !== first.text)) {
      event.preventDefault()
      event.stopPropagation()
    }
  }
  addEventListener('click', check, true)
}
