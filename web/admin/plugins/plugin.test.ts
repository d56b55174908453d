import { expect, it } from 'vitest'
import { allowsPublicHttp } from './plugin.ts'

it.each([
  ['api.example.com', true],
  ['10.0.0.7:8080, https://api.example.com', true],
  ['10.0.0.7:8080, http://localhost', false],
  ['', false],
])('warns about the hosts %j: %j', (hosts, expected) => {
  expect(allowsPublicHttp(hosts)).toBe(expected)
})
