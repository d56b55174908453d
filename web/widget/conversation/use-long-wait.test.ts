import { expect, test } from 'vitest'
import { agent, joined, message, waiting } from '../states/fixtures.ts'
import { waitingSince } from './use-long-wait.ts'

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
