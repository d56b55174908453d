// Checks the manual of an installed package. docker/dist-test.sh runs this in its container's network namespace.
import { expect, test } from 'vitest'
import { brokenHelpLinks } from '../help-targets.ts'

test('an installed node serves the page and the anchor of every help link', async () => {
  expect(await brokenHelpLinks('http://127.0.0.1:8080/', 'http://127.0.0.1:9080/')).toEqual([])
})
