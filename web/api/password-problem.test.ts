import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { ApiError } from '../protocol/api.ts'
import { passwordProblem } from './password-problem.ts'

const keyFor = (detail: string) => passwordProblem(new ApiError(422, Response.json({ detail })))

it("recognizes every refusal in the node's password check", async () => {
  const source = readFileSync(new URL('../../node/services/src/passwords/mod.rs', import.meta.url), 'utf8')
  const refusals = Array.from(source.matchAll(/return Err\("(.+)"\)/g), ([, text = '']) => text)
  expect(await Promise.all(refusals.map(keyFor))).toEqual(['password.invalid_length', 'password.too_common'])
})

it.each([
  ['this password is too common', 'password.too_common'],
  ['too easy to guess: choose another password', 'password.too_common'],
  ['name: use 1 to 64 letters, digits or -_.@', null],
])('maps "%s" to %s', async (detail, key) => {
  expect(await keyFor(detail)).toBe(key)
})
