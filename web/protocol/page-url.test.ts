import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { withoutSecrets } from './page-url.ts'

const CASES = new URL('../../node/sockets/src/connection/page_urls.json', import.meta.url)

test.each<[string, string]>(JSON.parse(readFileSync(CASES, 'utf8')))('%s becomes %s, as on a node', (url, expected) => {
  expect(withoutSecrets(url)).toBe(expected)
})
