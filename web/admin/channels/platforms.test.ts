import { expect, it } from 'vitest'
import { bodyOf, nameFor, newDraft } from './platforms.ts'

const named = (display_name: string) => ({ ...newDraft('email'), display_name })

it('derives a free name from a display name in any script', () => {
  expect(nameFor(named('售后邮箱'), ['Email'])).toBe('email-2')
  expect(nameFor(named('Café Orders'), [])).toBe('cafe-orders')
})

it('sends the display name only if it differs from the name', () => {
  expect(bodyOf(named('售后邮箱'), 'email', null).display_name).toBe('售后邮箱')
  expect(Object.keys(bodyOf(named('shop'), 'shop', null))).not.toContain('display_name')
})
