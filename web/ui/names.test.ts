import { expect, it } from 'vitest'
import { loadConsoleTranslator } from './console-words.ts'
import { visitorName } from './names.ts'

it.each([
  ['Dee', 'dee@example.org', 'Dee'],
  [null, 'dee@example.org', 'dee@example.org'],
  [null, null, 'Visitor EEE1'],
])('a visitor named %s with the address %s appears as %s', async (name, email, shown) => {
  expect(visitorName({ session: 'eee1f0', name, email }, 'eee1f0', await loadConsoleTranslator('en'))).toBe(shown)
})
