// Prints the benchmark's results as Markdown tables.
import { ACTIONS, type Action, CONNECT, CONNECT_FEW } from './actions.ts'
import type { Cost } from './meter.ts'

/** The mean of an action's repetitions. Its CPU time excludes that of the idle nodes. */
export interface Result extends Omit<Cost, 'ms'> {
  /** The median time until the user has the result. */
  waitMs: number
  idleMsPerS: number
  rows?: number
}

/** One build's results by action. An action that has failed or was not selected is missing. */
export type Results = Record<'usual' | 'large', Map<string, Result>>

const SIZES = ['usual', 'large'] as const
const GROWTH_TARGETS: [number, number] = [2, 1.2]
/** A smaller CPU time is within the noise of the idle nodes, so a ratio uses this instead. */
const CPU_MS_MIN = 0.5
const WORST = 5

const format = (value: number) => (Number.isNaN(value) ? '-' : value.toFixed(Math.abs(value) < 10 ? 2 : 0))

/** The figure by which an action is judged. */
function figure({ name, roundTripMs }: Action, results: Map<string, Result>): number {
  const result = results.get(name)
  if (!result) return Number.NaN
  return roundTripMs ? result.waitMs : Math.max(result.cpuMs, CPU_MS_MIN) / (result.rows ?? 1)
}

const growth = (action: Action, { usual, large }: Results) => figure(action, large) / figure(action, usual)

function verdict(ratio: number, [target, goal]: [number, number]): string[] {
  const outcome = ratio <= goal ? 'goal' : ratio <= target ? 'reached' : 'MISSED'
  return [format(ratio), `${target}`, `${goal}`, Number.isNaN(ratio) ? '-' : outcome]
}

function printTable(title: string, head: string[], rows: string[][]) {
  const widths = head.map((name, at) => Math.max(name.length, ...rows.map(row => row[at]?.length ?? 0)))
  const pad = (cell: string, at: number) => (at ? cell.padStart(widths[at] ?? 0) : cell.padEnd(widths[at] ?? 0))
  const lines = [head, widths.map(width => '-'.repeat(width)), ...rows].map(row => `| ${row.map(pad).join(' | ')} |`)
  console.log(`\n${title}\n\n${lines.join('\n')}`)
}

export function printCosts(build: string, results: Results): void {
  const rows = ACTIONS.filter(({ name }) => SIZES.some(size => results[size].has(name))).map(action => {
    const both = (value: (result: Result) => number) =>
      SIZES.map(size => results[size].get(action.name))
        .map(result => format(result ? value(result) : Number.NaN))
        .join('; ')
    const isPerRow = results.usual.get(action.name)?.rows !== undefined
    return [
      action.roundTripMs ? `${action.name}, at ${action.roundTripMs} ms` : action.name,
      both(({ cpuMs }) => cpuMs),
      `${format(growth(action, results))}${isPerRow ? ' per row' : ''}`,
      both(({ requests }) => requests),
      both(({ frames }) => frames),
      both(({ bytes }) => bytes / 1000),
      both(({ waitMs }) => waitMs),
      both(({ idleMsPerS }) => idleMsPerS),
    ]
  })
  const head = ['Action', 'CPU (ms)', 'Growth', 'Requests', 'Frames', 'KB', 'Wait (ms)', 'Idle (ms/s)']
  printTable(`${build}, at the usual size and at ten times that`, head, rows)
}

/** Prints the worst costs and growths, and the ratios that have targets. */
export function printSummary(ours: Results, base?: Results): void {
  const worst = (value: (action: Action) => number) =>
    ACTIONS.filter(action => !action.roundTripMs && !Number.isNaN(value(action)))
      .sort((a, b) => value(b) - value(a))
      .slice(0, WORST)
      .map(action => [action.name, format(value(action))])
  const costs = worst(action => figure(action, ours.large))
  printTable('Worst cost at ten times the size, per row for exports', ['Action', 'CPU (ms)'], costs)
  const growths = worst(action => growth(action, ours))
  printTable('Worst growth', ['Action', 'Growth'], growths)

  const connectMs = (name: string) => Math.max(ours.large.get(name)?.cpuMs ?? Number.NaN, CPU_MS_MIN)
  const rows = [
    ['Worst growth', ...verdict(Number(growths[0]?.[1]), GROWTH_TARGETS)],
    ['Connecting with 100 times the tickets', ...verdict(connectMs(CONNECT) / connectMs(CONNECT_FEW), GROWTH_TARGETS)],
  ]
  for (const action of ACTIONS) {
    if (!base || !action.targets) continue
    const ratio = figure(action, ours.usual) / figure(action, base.usual)
    rows.push([`${action.name}, against BASE`, ...verdict(ratio, action.targets)])
  }
  printTable('Targets', ['Figure', 'Ratio', 'To reach', 'Goal', 'Result'], rows)
}
