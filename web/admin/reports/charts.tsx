import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { axisTicks } from './report.ts'

/** The width that is used until the chart has been measured. */
const WIDTH = 638
const LEFT = 40
const TOP = 22
/** Charts with at most this many columns show the value above each one. */
const VALUE_LABELS_MAX = 10
/** The width of a date label on the x-axis. */
const LABEL_PX = 64

interface Column {
  key: string
  label: string
  /** The full date, for the tooltip. */
  title: string
}

interface ChartProps {
  /** The accessible description of the chart. */
  title: string
  columns: readonly Column[]
  height?: number
}

/** Charts are drawn at the width of their container, so that their text has the same size on every screen. */
function useWidth() {
  const chart = useRef<SVGSVGElement>(null)
  const [width, setWidth] = useState(WIDTH)
  useLayoutEffect(() => {
    if (!chart.current) return
    const observer = new ResizeObserver(([entry]) => setWidth(Math.round(entry?.contentRect.width || WIDTH)))
    observer.observe(chart.current)
    return () => observer.disconnect()
  }, [])
  return { chart, width }
}

const columnCenter = (index: number, count: number, width: number) => LEFT + ((width - LEFT) / count) * (index + 0.5)

function ChartFrame(props: {
  max: number
  width: number
  height: number
  isTime?: boolean
  columns: readonly Column[]
  format: (value: number) => string
}) {
  const { max, width, height, isTime, columns, format } = props
  const bottom = height - 20
  const y = (value: number) => bottom - (value / Math.max(max, 1)) * (bottom - TOP)
  const labelStep = Math.ceil((columns.length * LABEL_PX) / (width - LEFT))
  return (
    <>
      {axisTicks(max, isTime).map(step => (
        <g key={step}>
          <path class="gridline" d={`M${LEFT - 6} ${y(step)}H${width}`} />
          <text x="0" y={y(step) + 4}>
            {format(step)}
          </text>
        </g>
      ))}
      {columns.map(({ key, label }, index) =>
        (columns.length - 1 - index) % labelStep === 0 ? (
          <text
            key={key}
            x={
              index === columns.length - 1
                ? Math.min(columnCenter(index, columns.length, width), width - 20)
                : columnCenter(index, columns.length, width)
            }
            y={height - 4}
            text-anchor="middle"
          >
            {label}
          </text>
        ) : null,
      )}
    </>
  )
}

/** A bar chart that starts at zero. The last bar is lighter if its period has not ended. */
export function BarChart(
  props: ChartProps & { values: readonly number[]; isLastIncomplete: boolean; format: (value: number) => string },
) {
  const { title, columns, values, isLastIncomplete, format, height = 132 } = props
  const max = Math.max(...values, 1)
  const bottom = height - 20
  const { chart, width } = useWidth()
  const barWidth = Math.min(44, ((width - LEFT) / columns.length) * 0.72)
  return (
    <svg class="chart" viewBox={`0 0 ${width} ${height}`} height={height} ref={chart} role="img" aria-label={title}>
      <ChartFrame max={max} width={width} height={height} columns={columns} format={format} />
      {values.map((value, index) => {
        const barHeight = (value / max) * (bottom - TOP)
        const middle = columnCenter(index, columns.length, width)
        return (
          <g key={columns[index]?.key}>
            <title>{`${columns[index]?.title}: ${format(value)}`}</title>
            <rect
              x={middle - barWidth / 2}
              y={bottom - barHeight}
              width={barWidth}
              height={barHeight}
              rx={Math.min(4, barWidth / 4)}
              class={isLastIncomplete && index === values.length - 1 ? 'column-current' : 'column'}
            />
            {columns.length <= VALUE_LABELS_MAX && (
              <text class="value-label" x={middle} y={bottom - barHeight - 6} text-anchor="middle">
                {format(value)}
              </text>
            )}
          </g>
        )
      })}
    </svg>
  )
}

interface Series {
  name: string
  /** A value is null if its period has no data. */
  values: readonly (number | null)[]
}

/** A line chart over time. Lines differ in dash pattern as well as color, and each is labeled at its end. */
export function LineChart(props: ChartProps & { lines: readonly Series[]; format: (value: number) => string }) {
  const { title, columns, lines, format, height = 118 } = props
  const max = Math.max(...lines.flatMap(({ values }) => values.map(value => value ?? 0)), 1)
  const { chart, width } = useWidth()
  const bottom = height - 20
  const y = (value: number) => bottom - (value / max) * (bottom - TOP)
  const ends = lines.map(({ values }) => y(values.filter(value => value !== null).at(-1) ?? 0))
  /** A label that would overlap the next one moves below its point or, near the axis, above the other label. */
  const nameY = (line: number, top: number) => {
    const next = ends[line + 1] ?? Number.POSITIVE_INFINITY
    if (Math.abs(top - next) >= 14) return top - 9
    return top + 16 < bottom ? top + 16 : Math.min(top, next) - 23
  }
  return (
    <svg class="chart" viewBox={`0 0 ${width} ${height}`} height={height} ref={chart} role="img" aria-label={title}>
      <ChartFrame isTime max={max} width={width} height={height} columns={columns} format={format} />
      {lines.map(({ name, values }, line) => {
        const points = values.flatMap((value, index) =>
          value === null ? [] : [[columnCenter(index, columns.length, width), y(value)] as const],
        )
        const end = points.at(-1)
        return (
          <g key={name} class={`line-${line + 1}`}>
            <path
              d={points.map(([x, top], index) => `${index ? 'L' : 'M'}${x.toFixed(1)} ${top.toFixed(1)}`).join('')}
            />
            {end && <circle cx={end[0]} cy={end[1]} r="3" />}
            {end && (
              <text class="value-label" x={Math.min(end[0] + 32, width)} y={nameY(line, end[1])} text-anchor="end">
                {name}
              </text>
            )}
          </g>
        )
      })}
    </svg>
  )
}
