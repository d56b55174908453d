import { afterEach, expect, test, vi } from 'vitest'
import { agent, joined, message, waiting } from '../states/fixtures.ts'
import { useLongWait, waitingSince } from './use-long-wait.ts'

const setLong = vi.hoisted(() => vi.fn())
vi.mock('preact/hooks', () => ({ useState: () => [false, setLong], useEffect: (effect: () => void) => effect() }))
afterEach(() => void vi.useRealTimers())

const question = message('visitor', 'Hello', 1000)

test('the wait counts from the first message until an agent writes', () => {
  const thread = [question, joined(agent('Ann'), 2000), waiting(3000), message('visitor', 'Anyone?', 4000)]
  expect(waitingSince(thread)).toBe(1000)
  expect(waitingSince([...thread, message('agent', 'Hi', 5000)])).toBeUndefined()
})

test('time with a bot does not count as waiting', () => {
  const answer = message('system', 'Try this', 2000, { bot: { id: 'b1', name: 'Bot' } })
  expect(waitingSince([question, answer, message('visitor', 'A person', 8000), waiting(9000)])).toBe(8000)
})

test("the wait starts again when the visitor writes after an agent's reply", () => {
  const answered = [question, message('agent', 'Hi', 2000), waiting(3000)]
  expect(waitingSince(answered)).toBeUndefined()
  expect(waitingSince([...answered, message('visitor', 'And?', 4000), message('visitor', 'Hello?', 5000)])).toBe(4000)
})

test('a page that loads 70 s after the message prompts 50 s later', () => {
  vi.useFakeTimers({ now: question.at + 70_000 })
  useLongWait(true, [question])
  vi.advanceTimersByTime(49_999)
  expect(setLong).not.toHaveBeenCalledWith(true)
  vi.advanceTimersByTime(1)
  expect(setLong).toHaveBeenCalledWith(true)
})
