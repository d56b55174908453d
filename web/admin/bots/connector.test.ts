import { expect, it } from 'vitest'
import { connectors } from '../testing/fake-bots.ts'
import { connectorBody, connectorDraftOf } from './connector.ts'

const saved = connectorDraftOf(connectors[0] ?? null)

it('keeps the saved key unless it is replaced or removed', () => {
  expect(connectorBody(saved)).not.toHaveProperty('key')
  expect(connectorBody({ ...saved, key: '  ' })).not.toHaveProperty('key')
  expect(connectorBody({ ...saved, key: ' new-key\n' }).key).toBe('new-key')
  expect(connectorBody({ ...saved, removesKey: true }).key).toBe('')
  expect(connectorBody({ ...saved, removesKey: true, key: 'new-key' }).key).toBe('new-key')
})

it('treats an empty budget as no limit', () => {
  expect(connectorDraftOf(null).dailyTokens).toBe('')
  expect(connectorBody({ ...saved, dailyTokens: '' }).daily_tokens).toBe(0)
  expect(connectorBody(saved).daily_tokens).toBe(2_000_000)
})
