/**
 * Waits until a menu has closed and its button has the focus again, so that a dialog later restores the focus to that
 * button.
 */
export function afterMenuCloses(open: () => void): void {
  setTimeout(open)
}
