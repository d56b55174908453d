import { expect, it } from 'vitest'
import { flowBody, flowDraftOf, isFlow } from './flow.ts'

it('keeps a flow unchanged through the editor', () => {
  const ask = [
    { attribute: 'size', prompt: 'Size?', choices: ['S', 'M'], pattern: '' },
    { attribute: 'order', prompt: 'Number?', choices: [], pattern: '[0-9]+' },
  ]
  const flow = { ask, call: 'orders', buttons: [{ text: 'Return it', entry: 'Returns' }] }
  expect(flowBody(flowDraftOf(flow))).toEqual(flow)
})

it('sends empty fields, which remove a stored flow', () => {
  expect(flowBody(flowDraftOf({}))).toEqual({ ask: [], call: '', buttons: [] })
  expect(isFlow(flowDraftOf({}))).toBe(false)
})
