// The test calls the component as a function, without a DOM.
import type { VNode } from 'preact'
import { afterEach, expect, it, vi } from 'vitest'
import { loadConsoleTranslator } from '../../ui/console-words.ts'
import type { Option } from '../../ui/picker.tsx'
import { setTranslator } from '../../ui/translator.ts'
import { Filter } from './filter.tsx'

const applyFilters = vi.hoisted(() => vi.fn())

vi.mock('preact/hooks', () => ({ useState: (first: unknown) => [first, vi.fn()] }))
vi.mock('../../ui/store.ts', () => ({ useStore: () => ({ view: 'all', saved: [] }) }))
vi.mock('./picker.tsx', () => ({ Picker: () => null }))
vi.mock('../use-screen.ts', () => ({
  useScreen: () => ({ lists: { labels: [] }, applyFilters }),
  useDesk: () => ({ people: [], site: { rules: { hours: { zone: 'Pacific/Kiritimati' } } } }),
}))
afterEach(() => void vi.restoreAllMocks())

it('"Today" starts at midnight in the zone of the site', async () => {
  setTranslator(await loadConsoleTranslator('en'))
  vi.spyOn(Date, 'now').mockReturnValue(Date.parse('2026-12-16T11:00Z'))
  const { groups } = (Filter() as VNode<{ groups: { options: Option[] }[] }>).props
  const today = groups.flatMap(({ options }) => options).find(({ text }) => text === 'Today')
  today?.pick()
  expect(applyFilters.mock.lastCall?.[0]).toMatchObject({ from: Date.parse('2026-12-16T10:00Z') })
})
