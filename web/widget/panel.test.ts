// Calls the panel as a function, without a DOM.
import { expect, test, vi } from 'vitest'
import { Panel, type PanelProps } from './panel.tsx'
import { state } from './states/fixtures.ts'

const loaded = vi.hoisted(() => new Set<string>())

vi.mock('preact/hooks', () => ({
  useState: (initial: unknown) => [initial, () => {}],
  useRef: (current: unknown) => ({ current }),
  // Cleaning up at once cancels the timers.
  useEffect: (effect: () => (() => void) | undefined) => effect()?.(),
}))
vi.mock('../ui/translator.ts', () => ({ useTranslator: () => (key: string) => key }))
vi.mock('../ui/emoji-picker.tsx', () => ({ EmojiPicker: loaded.add('emoji picker') }))
vi.mock('./last-conversation.tsx', () => ({ LastConversation: loaded.add('last conversation') }))

async function loadedIn(view: string): Promise<string[]> {
  const props: object = { state: state(), page: { view } }
  Panel(props as PanelProps)
  await vi.dynamicImportSettled()
  return [...loaded].sort()
}

test('an open panel loads its small parts, so that they outlast the node that served it', async () => {
  expect(await loadedIn('closed')).toEqual([])
  expect(await loadedIn('open')).toEqual(['emoji picker', 'last conversation'])
})
