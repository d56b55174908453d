// Calls the composer's hook as a function, against an in-memory site.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { Desk } from '../desk/desk.ts'
import { Lists } from '../desk/lists.ts'
import { Screen } from '../screen.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { useComposerState as composerOf } from './use-composer-state.ts'

let site: FakeSite
let screen: Screen
let states: unknown[]
let nextState: number

vi.mock('../../ui/store.ts', () => ({ useStore: ({ state }: { state: unknown }) => state }))
vi.mock('preact/hooks', () => ({
  useContext: () => screen,
  useEffect: () => {},
  useLayoutEffect: () => {},
  useRef: (current: unknown) => ({ current }),
  useState(initial: unknown) {
    const at = nextState++
    const set = (value: unknown) => {
      states[at] = typeof value === 'function' ? value(states[at]) : value
    }
    if (at === states.length) set(initial)
    return [states[at], set]
  },
}))

const settle = () => vi.advanceTimersByTimeAsync(500)

function render() {
  nextState = 0
  return composerOf(screen.desk.conversation('s1'))
}

beforeEach(async () => {
  vi.useFakeTimers()
  states = []
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, {
    nodes: ['http://node/'],
    connect: site.connect,
    store: memoryStore(),
    onLogout() {},
  })
  void desk.start()
  await settle()
  screen = new Screen(desk, new Lists(desk))
})

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('an agents-only suggestion is added to the note, and keeps the reply', () => {
  const { drafts } = screen.desk
  drafts.setText('s1', 'reply', 'discount')
  drafts.setText('s1', 'note', 'Asked twice.')
  render().addToNote('Up to 15%.')
  expect(render()).toMatchObject({ field: 'note', text: 'Asked twice.\n\nUp to 15%.' })
  expect(drafts.get('s1').reply).toBe('discount')
})
