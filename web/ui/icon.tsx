/** An icon from `icons.ts`. It is decorative, so the surrounding element must provide the accessible name. */
export function Icon({ path, size = 20, flips = false }: { path: string; size?: 14 | 16 | 20; flips?: boolean }) {
  return (
    <svg viewBox="0 0 20 20" class={`icon size-${size}${flips ? ' flip-rtl' : ''}`} aria-hidden="true">
      <path d={path} />
    </svg>
  )
}
