/** Shows a keyboard shortcut next to a button's label. Screen readers announce only the label. */
export const KeyHint = ({ of }: { of: string }) => (
  <span class="key-hint" aria-hidden="true">
    <kbd>{of}</kbd>
  </span>
)
