import { expect, it } from 'vitest'
import { attributeHref } from './attribute-href.ts'

it('links a value only if it is one HTTPS URL', () => {
  const order = 'https://shop.example/orders/17?by=mia@example.org'
  expect(attributeHref(order)).toBe(order)
  const others = ['pro', 'http://shop.example', 'javascript:void(0)', `${order} paid`, 'https://a.example@b.example']
  expect(others.filter(attributeHref)).toEqual([])
})
