import { expect, it } from 'vitest'
import { connectors } from '../testing/fake-bots.ts'
import { connectorBody, connectorDraftOf, parseExtra } from './connector.ts'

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

it('sends extra fields as an object, and an empty one to remove them', () => {
  expect(connectorBody({ ...saved, extra: '{"thinking": null}' }).extra).toEqual({ thinking: null })
  expect(connectorBody({ ...saved, extra: ' ' }).extra).toEqual({})
  for (const text of ['[]', 'null', '1', '{a: 1}']) expect(parseExtra(text)).toBeNull()
})
