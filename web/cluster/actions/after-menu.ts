/** Waits until a menu has closed and its button has the focus again: a dialog gives the focus back to where it was. */
export function afterMenuCloses(open: () => void): void {
  setTimeout(open)
}
