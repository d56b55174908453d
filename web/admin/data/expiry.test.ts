import { expect, test } from 'vitest'
import { activeSwitches, EXPIRY_SWITCHES, type Expiry, keepsPersonalData, withRetention } from './expiry.ts'

const off: Expiry = {
  retention_days: 0,
  expire_conversation_attributes: false,
  expire_form_answers: false,
  expire_inactive_customers: false,
  expire_empty_sessions: false,
}

test('turning retention on preselects every switch that the user has not set', () => {
  expect(activeSwitches({ ...off, ...withRetention(off, 90, new Set()) })).toEqual(EXPIRY_SWITCHES)
  expect(withRetention(off, 90, new Set(['expire_form_answers'] as const))).not.toHaveProperty('expire_form_answers')
  expect(withRetention(off, 0, new Set())).toEqual(off)
})

test('turning retention off clears the switches', () => {
  expect(withRetention({ ...off, retention_days: 90, expire_empty_sessions: true }, 0, new Set())).toEqual(off)
})

test('changing an existing retention period turns nothing on', () => {
  expect(withRetention({ ...off, retention_days: 365 }, 90, new Set())).toEqual({ ...off, retention_days: 90 })
})

test('only empty sessions expire without a retention period', () => {
  const on = { ...off, expire_inactive_customers: true, expire_empty_sessions: true }
  expect(activeSwitches(on)).toEqual(['expire_empty_sessions'])
})

test('a site whose period erases only messages is asked about the other data', () => {
  expect(keepsPersonalData({ ...off, retention_days: 90 })).toBe(true)
  expect(keepsPersonalData({ ...off, retention_days: 90, expire_form_answers: true })).toBe(false)
  expect(keepsPersonalData(off)).toBe(false)
})
