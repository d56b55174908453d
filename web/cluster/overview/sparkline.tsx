import type { MetricsSample } from '../api/types.ts'
import { useClusterSession } from '../use-cluster.ts'

export const WINDOW_MS = 600_000
const WIDTH = 300
const HEIGHT = 44
/** Adds space above the line, so that its peak is not clipped. */
const HEADROOM = 1.2

interface SparklineProps {
  metrics: readonly MetricsSample[]
  /** Selects the value to plot from a sample. */
  select: (sample: MetricsSample) => number | null
  /** If false, the line drops to zero after the last sample. */
  isUp: boolean
  class: string
  /** Omit it if the value is shown as text next to the chart. */
  label?: string
}

/** A line chart of one node metric in the last ten minutes. */
export function Sparkline({ metrics, select, isUp, class: className, label }: SparklineProps) {
  const now = useClusterSession().poller.client.now()
  const shown = metrics.filter(sample => sample.at_ms > now - WINDOW_MS)
  const max = Math.max(...shown.map(sample => select(sample) ?? 0), 0)
  const x = (time_ms: number) => (WIDTH * Math.min(WINDOW_MS, time_ms - now + WINDOW_MS)) / WINDOW_MS
  const y = (value: number) => HEIGHT - 2 - ((HEIGHT - 4) * value) / (max * HEADROOM || 1)
  const points = shown.map((sample): [number, number] => [x(sample.at_ms), y(select(sample) ?? 0)])
  const [first] = points
  const last = points.at(-1)
  if (!first || !last) return <div class={className} />
  if (isUp) points.push([WIDTH, last[1]])
  else points.push([last[0], y(0)], [WIDTH, y(0)])
  const line = points.map(([left, top]) => `${left.toFixed(1)} ${top.toFixed(1)}`).join('L')
  return (
    // biome-ignore lint/a11y/noSvgWithoutTitle: it has a label, or is hidden because the value is shown next to it
    <svg
      class={className}
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      preserveAspectRatio="none"
      {...(label ? { role: 'img', 'aria-label': label } : { 'aria-hidden': true })}
    >
      <path class="area" d={`M${first[0]} ${HEIGHT}L${line}L${WIDTH} ${HEIGHT}Z`} />
      <path d={`M${line}`} />
    </svg>
  )
}
