// Checks which list each figure of a report opens. The tests call the components as functions, without a DOM.
import { type ComponentChildren, toChildArray, type VNode } from 'preact'
import { beforeAll, expect, it, vi } from 'vitest'
import { setTranslator } from '../../ui/translator.ts'
import type { Bot } from '../bots/types.ts'
import { VisitorFeedback } from '../bots/visitor-feedback.tsx'
import { ExperimentReport } from '../experiments/report.tsx'
import { experimentResources } from '../testing/fake-experiments.ts'
import { report } from '../testing/fake-report.ts'
import { loadAdminTranslator } from '../words.ts'
import { BotReport } from './bot-report.tsx'
import type { Figure } from './figure.ts'
import type { ReportMetrics } from './report.ts'
import { Trends } from './trends.tsx'

const onOpen = vi.hoisted(() => vi.fn<(figure: Figure) => void>())
const bots = [
  { id: 'b1', name: 'shop', conversations: 9, answers: 8, resolved: 3, confirmed: 2, not_helped: 4, handed_off: 5 },
  { id: 'b2', name: 'quiet', conversations: 1, answers: 0, resolved: 0, confirmed: 0, not_helped: 0, handed_off: 1 },
]

vi.mock('preact/hooks', () => ({ useState: (first: unknown) => [typeof first === 'function' ? 7 : first, onOpen] }))
vi.mock('./charts.tsx', () => ({ BarChart: () => null, LineChart: () => null }))
vi.mock('../components/section.tsx', () => ({
  SectionTitle: () => null,
  AsyncContent: (props: { resource: { value: unknown }; children: (value: unknown) => unknown }) =>
    props.children(props.resource.value),
}))
vi.mock('../site/use-site.ts', () => ({
  useSite: () => ({ role: 'viewer' }),
  useResource: (path: string | null) => ({
    value: path?.startsWith('reports/bots') ? { bots } : (experimentResources as Record<string, unknown>)[path ?? ''],
  }),
}))
beforeAll(async () => setTranslator(await loadAdminTranslator('en')))

/** Clicks every button, and returns what each one opened. */
function clickAll(children: ComponentChildren): string[] {
  return toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return []
    const { type, props } = child as VNode<{ onClick: () => void }>
    if (typeof type === 'function') return clickAll((type as (props: object) => ComponentChildren)(props))
    if (type !== 'button') return clickAll(props.children)
    props.onClick()
    const figure = onOpen.mock.lastCall?.[0]
    return [`${figure?.count} ${figure?.metric} ${Object.values(figure?.query ?? {}).join(' ')}`]
  })
}

/** Returns the percentages that are shown. */
function percentages(children: ComponentChildren): string[] {
  return toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return String(child).match(/\d+%/g) ?? []
    const { type, props } = child as VNode
    return percentages(
      typeof type === 'function' ? (type as (props: object) => ComponentChildren)(props) : props.children,
    )
  })
}

it("bases a bot's rates on finished conversations on both pages", () => {
  // The bot finished 8 of its 9 conversations, and the other bot finished 1.
  expect(percentages(<VisitorFeedback bot={{ id: 'b1' } as Bot} onOpen={onOpen} />)).toEqual(['25%', '50%', '63%'])
  expect(percentages(<BotReport from={1} to={2} zone="UTC" onOpen={onOpen} />)).toEqual(['33%', '22%', '67%'])
})

it("opens a list for each of the bots' figures, unless it is zero", () => {
  expect(clickAll(<BotReport from={1} to={2} zone="UTC" onOpen={onOpen} />)).toEqual([
    '3 bot_resolved 1 2 UTC',
    '2 bot_confirmed 1 2 UTC',
    '6 bot_handed_off 1 2 UTC',
    '9 bot_conversations 1 2 UTC b1',
    '8 bot_answers 1 2 UTC b1',
    '3 bot_resolved 1 2 UTC b1',
    '2 bot_confirmed 1 2 UTC b1',
    '5 bot_handed_off 1 2 UTC b1',
    '1 bot_conversations 1 2 UTC b2',
    '1 bot_handed_off 1 2 UTC b2',
  ])
})

it("opens a list for each share of a bot's visitors", () => {
  expect(clickAll(<VisitorFeedback bot={{ id: 'b1' } as Bot} onOpen={onOpen} />)).toEqual([
    '2 bot_confirmed 7 b1',
    '4 bot_not_helped 7 b1',
    '5 bot_handed_off 7 b1',
  ])
})

it("opens the visitors in a variant's share, and the samples of its other figures", () => {
  expect(clickAll(<ExperimentReport name="greeting" hasGreeting={false} />)).toEqual([
    '3200 enrolled greeting:control',
    '800 enrolled greeting:advice',
    '195 converted greeting:control',
    '58 converted greeting:advice',
    '992 opened greeting:control',
    '336 opened greeting:advice',
    '32 rated greeting:control',
    '940 first_response greeting:control',
    '320 first_response greeting:advice',
  ])
})

it.each([
  ['day', '1970-01-01 1970-01-01'],
  ['hour', '0 3600000'],
] as const)("opens a figure of one %s with the report's filter", (interval, period) => {
  const [first] = report(new URLSearchParams('from=0&to=1&group_by=hour')).rows
  const rows = [{ ...first, time: '1970-01-01' } as unknown as ReportMetrics]
  const query = { from: 0, to: 9e9, zone: 'UTC', team: 't1' }
  expect(clickAll(<Trends rows={rows} query={query} interval={interval} count="opened" onOpen={onOpen} />)).toEqual(
    ['opened', 'first_response', 'first_response', 'resolution'].map(
      metric => `${first?.opened} ${metric} ${period} UTC t1`,
    ),
  )
})
