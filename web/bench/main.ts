// Measures every everyday action at a usual size and at ten times that. bench/README.md has the method and the options.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { saveTraces } from '../e2e/browser.ts'
import { ACTIONS, type Action } from './actions.ts'
import { sizeOf } from './history.ts'
import { type Cost, median } from './meter.ts'
import { printCosts, printSummary, type Result, type Results } from './report.ts'
import { Shop } from './shop.ts'

const { EVERDESK_BIN = '', BASE_BIN, ONLY = '' } = process.env
const SEED = option('SEED', 1, 0, 2 ** 31)
const TICKETS = option('TICKETS', 2000, 100, 10_000)
const REPEATS = option('REPEATS', 8, 1, 50)
const NODES = option('NODES', 1, 1, 5)
const FACTORS = { usual: 1, large: 10 }
/** The time after a write's last repetition in which its background work, such as indexing, still counts. */
const TAIL_MS = 1000
/** Steps that need no preparation run this many times in a row, so that a cheap one exceeds the noise. */
const BURST = 5
const SELECTED = ACTIONS.filter(({ name }) => new RegExp(ONLY, 'i').test(name))

interface Sample {
  cost: Cost
  waitsMs: number[]
  rows?: number
}

function option(name: string, fallback: number, min: number, max: number): number {
  const value = Number(process.env[name] || fallback)
  if (!Number.isInteger(value) || value < min || value > max) throw new Error(`${name} must be ${min} to ${max}`)
  return value
}

async function measure(shop: Shop, action: Action): Promise<Result> {
  await shop.useConsole(action.agent === undefined ? 'fern' : action.agent)
  // The first repetition loads the page's code and fills the caches.
  if (!action.once) await repeat(shop, action, 0, false)
  const idleBefore = await shop.meter.idleRate()
  const count = action.once ? 1 : REPEATS
  const samples: Sample[] = []
  for (let nth = 1; nth <= count; nth++) samples.push(await repeat(shop, action, nth, nth === count))
  // The idle cost depends on the data and on what the console shows, so each action needs its own.
  // Background work can only raise a reading, so the lower one is the better.
  const idleMsPerS = Math.min(idleBefore, await shop.meter.idleRate())
  const waitsMs = samples.flatMap(({ waitsMs }) => waitsMs)
  const mean = (part: keyof Cost) => samples.reduce((sum, { cost }) => sum + cost[part], 0) / waitsMs.length
  return {
    cpuMs: mean('cpuMs') - (idleMsPerS * mean('ms')) / 1000,
    requests: mean('requests'),
    frames: mean('frames'),
    bytes: mean('bytes'),
    waitMs: median(waitsMs),
    idleMsPerS,
    rows: samples[0]?.rows,
  }
}

async function repeat(shop: Shop, action: Action, nth: number, isLast: boolean): Promise<Sample> {
  const { meter } = shop
  const steps = [await action.step(shop, nth)]
  const prepare = steps[0]?.prepare
  if (prepare) {
    await prepare()
    await meter.waitForQuiet()
  } else if (!action.once) {
    for (let more = 1; more < BURST; more++) steps.push(await action.step(shop, nth + more * (REPEATS + 1)))
  }
  const waitsMs: number[] = []
  const run = async () => {
    for (const step of steps) {
      const start = performance.now()
      await step.run()
      waitsMs.push(performance.now() - start)
    }
    if (action.writes && isLast) await sleep(TAIL_MS)
  }
  meter.roundTripMs = action.roundTripMs ?? 0
  try {
    return { cost: await meter.measure(run, action.writes ?? false), waitsMs, rows: steps[0]?.rows }
  } finally {
    meter.roundTripMs = 0
  }
}

/** Measures the actions on a new site. One that fails is printed and left out. */
async function measureSite(binary: string, factor: number, actions = SELECTED): Promise<Map<string, Result>> {
  const results = new Map<string, Result>()
  const shop = new Shop(binary, sizeOf(TICKETS, factor), SEED)
  try {
    await shop.start(NODES)
    console.error(`${binary} has ${shop.size.tickets} tickets`)
    for (const action of actions) {
      try {
        const result = await measure(shop, action)
        results.set(action.name, result)
        console.error(`  ${action.name}: ${result.cpuMs.toFixed(1)} ms`)
      } catch (error) {
        console.error(`  ${action.name} failed: ${error}`)
        await saveTraces()
        await shop.useConsole(null)
      }
    }
  } finally {
    await shop.stop()
  }
  return results
}

test(`everyday actions with seed ${SEED}`, async () => {
  expect(SELECTED, 'ONLY must match an action').not.toEqual([])
  const ours: Results = { usual: new Map(), large: new Map() }
  const base: Results = { usual: new Map(), large: new Map() }
  const compared = SELECTED.filter(({ targets }) => targets)
  if (BASE_BIN) base.usual = await measureSite(BASE_BIN, FACTORS.usual, compared)
  for (const size of ['usual', 'large'] as const) ours[size] = await measureSite(EVERDESK_BIN, FACTORS[size])
  if (BASE_BIN) printCosts('BASE', base)
  printCosts('This build', ours)
  printSummary(ours, BASE_BIN ? base : undefined)
  const failed = SELECTED.filter(({ name }) => !ours.usual.has(name) || !ours.large.has(name))
  expect(
    failed.map(({ name }) => name),
    'the actions that failed',
  ).toEqual([])
})
