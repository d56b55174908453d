// Calls the hook as a function. While it returns a list of macros, Enter sends nothing.

import { beforeEach, expect, test, vi } from 'vitest'
import type { ConversationState } from '../desk/conversation.ts'
import { useSuggestions as suggestionsOf } from './use-suggestions.ts'

let macros: { name: string; actions: [] }[]
let states: unknown[]
let nextState: number

vi.mock('./variables.ts', () => ({ valuesOf: () => ({}) }))
vi.mock('../use-screen.ts', () => ({
  useScreen: () => ({ desk: { replies: { cached: { canned: [], macros } } } }),
  useDesk: () => ({ people: [] }),
}))
vi.mock('preact/hooks', () => ({
  useEffect: () => {},
  useState(initial: unknown) {
    const at = nextState++
    return [states[at] ?? initial, (value: unknown) => Object.assign(states, { [at]: value })]
  },
}))

beforeEach(() => {
  macros = []
  states = []
})

function render(text: string, caret = text.length) {
  nextState = 0
  return suggestionsOf({} as ConversationState, text, caret, 'reply', true)
}

test('a command has its list before the macros have loaded', () => {
  expect(render('\\Ref')).toMatchObject({ kind: 'macro', choices: [], isLoading: true })
  macros = [{ name: 'Refund', actions: [] }]
  expect(render('\\Ref')?.choices).toMatchObject([{ name: 'Refund' }])
})

test.each([0, 7])('a mistyped command keeps its list until it is closed (caret at %i)', caret => {
  macros = [{ name: 'Refund', actions: [] }]
  expect(render('\\Refnud', caret)).toMatchObject({ kind: 'macro', choices: [] })
  render('\\Refnud', caret)?.close()
  expect(render('\\Refnud', caret)).toBeNull()
})

test.each(['\\\\server\\share', '\\ hello', '/usr'])('%s is ordinary text', text => {
  expect(render(text)).toBeNull()
})
