import { expect, it } from 'vitest'
import { flowBody, flowDraftOf, isFlow, type PromptRow, withAttribute } from './flow.ts'

it('keeps a flow unchanged through the editor', () => {
  const ask = [
    { attribute: 'size', prompt: 'Size?', choices: ['S', 'M'], pattern: '' },
    { attribute: 'order', prompt: 'Number?', choices: [], pattern: '[0-9]+' },
    { attribute: 'mobile', prompt: 'Phone?', choices: [], pattern: '', type: 'phone' as const },
  ]
  const flow = { ask, call: 'orders', buttons: [{ text: 'Return it', entry: 'Returns' }] }
  expect(flowBody(flowDraftOf(flow))).toEqual(flow)
})

it('sends empty fields, which remove a stored flow', () => {
  expect(flowBody(flowDraftOf({}))).toEqual({ ask: [], call: '', buttons: [] })
  expect(isFlow(flowDraftOf({}))).toBe(false)
})

it('selects the type that an attribute is named after, and keeps a chosen kind', () => {
  const row: PromptRow = { attribute: 'order_number', prompt: '', kind: 'order_number', rule: '' }
  expect(['phone', 'reason'].map(name => withAttribute(row, name).kind)).toEqual(['phone', 'any'])
  expect(withAttribute({ ...row, kind: 'pattern' }, 'phone').kind).toBe('pattern')
})
