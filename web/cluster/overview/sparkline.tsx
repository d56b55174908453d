import type { MetricsSample } from '../api/types.ts'
import { useClusterSession } from '../use-cluster.ts'

export const WINDOW_MS = 600_000
const WIDTH = 300
const HEIGHT = 44
/** Above the line, so that its highest point is seen whole. */
const ROOM = 1.2

interface SparklineProps {
  figures: readonly MetricsSample[]
  /** What is drawn of each. */
  of: (figure: MetricsSample) => number | null
  /** The line falls to the ground where the node ended. */
  isUp: boolean
  class: string
  /** Left out: what it shows stands beside it. */
  label?: string
}

/** One figure of a node in the last ten minutes, as a line. */
export function Sparkline({ figures, of, isUp, class: kind, label }: SparklineProps) {
  const now = useClusterSession().watch.operators.now()
  const shown = figures.filter(figure => figure.at_ms > now - WINDOW_MS)
  const most = Math.max(...shown.map(figure => of(figure) ?? 0), 0)
  const x = (at: number) => (WIDTH * Math.min(WINDOW_MS, at - now + WINDOW_MS)) / WINDOW_MS
  const y = (value: number) => HEIGHT - 2 - ((HEIGHT - 4) * value) / (most * ROOM || 1)
  const points = shown.map((figure): [number, number] => [x(figure.at_ms), y(of(figure) ?? 0)])
  const [first] = points
  const last = points.at(-1)
  if (!first || !last) return <div class={kind} />
  if (isUp) points.push([WIDTH, last[1]])
  else points.push([last[0], y(0)], [WIDTH, y(0)])
  const line = points.map(([left, top]) => `${left.toFixed(1)} ${top.toFixed(1)}`).join('L')
  return (
    // biome-ignore lint/a11y/noSvgWithoutTitle: it has a label, or is hidden because the figure stands beside it
    <svg
      class={kind}
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      preserveAspectRatio="none"
      {...(label ? { role: 'img', 'aria-label': label } : { 'aria-hidden': true })}
    >
      <path class="ground" d={`M${first[0]} ${HEIGHT}L${line}L${WIDTH} ${HEIGHT}Z`} />
      <path d={`M${line}`} />
    </svg>
  )
}
