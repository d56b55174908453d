import { useDesk } from './use-screen.ts'

const COLOR = /^#[0-9a-f]{6}$/i

/** Shows a label's color as a dot, if the site has defined one. */
export function LabelDot({ label }: { label: string }) {
  const { labels } = useDesk()
  const { color = '' } = labels.find(each => each.label === label) ?? {}
  return COLOR.test(color) ? <span class="dot" style={{ background: color }} /> : null
}
