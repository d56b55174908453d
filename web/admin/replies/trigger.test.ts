import { expect, it } from 'vitest'
import { parseConditions, toConditionFields } from './trigger.ts'

it('trigger conditions survive a round trip through the form', () => {
  const when = {
    page: ['https://shop.example/shoes*', '*/鞋'],
    page_s: 0,
    visits_min: 2,
    campaign: { source: 'news=letter' },
    attributes: { plan: 'pro' },
    online: false,
  }
  expect(parseConditions(toConditionFields(when))).toEqual(when)
})

it('an empty form has no conditions', () => {
  expect(parseConditions(toConditionFields({ page: [], campaign: {}, online: null }))).toEqual({})
})
