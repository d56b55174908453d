import { createHmac } from 'node:crypto'
import { expect, it } from 'vitest'
import { serverCode } from './identity-code.ts'

it('the Node.js sample signs a token with the user and the site', async () => {
  const key = Buffer.from('a key of the site')
  process.env.EVERDESK_IDENTITY_KEY = key.toString('base64url')
  const code = `data:text/javascript,${encodeURIComponent(serverCode('node', 'pine "moss"', 'main'))}`
  const { everdeskToken } = await import(/* @vite-ignore */ code)
  const [header = '', claims = '', signature] = everdeskToken({ id: 'u17', name: '小满', email: 'a@b.example' }).split(
    '.',
  )
  expect(signature).toBe(createHmac('sha256', key).update(`${header}.${claims}`).digest('base64url'))
  const read = (part: string) => JSON.parse(Buffer.from(part, 'base64url').toString())
  expect(read(header)).toMatchObject({ alg: 'HS256', kid: 'main' })
  expect(read(claims)).toMatchObject({ sub: 'u17', aud: 'pine "moss"', name: '小满' })
})
