import { expect, it } from 'vitest'
import { fillTemplate } from './fill-template.ts'

it('previews the entered values literally, and keeps the other variables', () => {
  const values = { 1: ' $& {{2}} ', 'button.0': 'x7' }
  expect(fillTemplate('{{1}} {{2}} /{{button.0}}', values)).toBe('$& {{2}} {{2}} /x7')
})
