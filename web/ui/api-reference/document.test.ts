import { expect, it } from 'vitest'
import { buildUrl, curlCommand, routesOf, Schemas } from './document.ts'
import { sample } from './sample.ts'

const [route] = routesOf(sample)
const schemas = new Schemas(sample)
const named = (name: string) => ({ $ref: `#/components/schemas/${name}` })

it('lists a route with its path and query parameters', () => {
  expect(route).toMatchObject({ method: 'PUT', group: 'labels', takesFile: false, responses: [['200', 'Done']] })
  expect(route?.parameters.map(({ name }) => name)).toEqual(['label', 'team'])
})

it('lists body fields with their limits, required ones first', () => {
  expect(schemas.fields(named('Label')).map(({ name, type, isRequired }) => [name, type, isRequired])).toEqual([
    ['colour', 'string', true],
    ['note', 'string, 0 to 64 characters', false],
    ['parent', 'object', false],
  ])
  expect(schemas.type(named('Weight'))).toBe('integer, 1 to 5')
  expect(schemas.type({ type: 'array', items: { enum: ['a', 'b'] } })).toBe('array of "a", "b"')
})

it('builds an example from required fields, even if recursive', () => {
  expect(schemas.example(named('Label'))).toEqual({ colour: '#0f6b4f' })
  expect(JSON.stringify(schemas.example(named('Tree'))).length).toBeLessThan(200)
})

it('escapes user input in the URL and in the curl command', () => {
  if (!route) throw new Error('no route')
  expect(buildUrl(route, { label: 'a/b?', team: 'Käse & Wein' })).toBe('/v1/labels/a%2Fb%3F?team=K%C3%A4se+%26+Wein')
  expect(buildUrl(route, {})).toBe('/v1/labels/{label}')
  expect(curlCommand('PUT', 'http://node/v1/x', `{"text":"it's"}`)).toContain(`-d '{"text":"it'\\''s"}'`)
})
