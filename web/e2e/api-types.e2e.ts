// The generated API types match the OpenAPI documents of a real node. `make api-types` runs this file to rewrite them.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

const WEB = resolve(import.meta.dirname, '..')
const APIS = [
  { file: 'api/generated/site.ts', listener: 'port', path: '/v1/openapi.json', flags: ['--immutable'] },
  // The cluster page updates some responses in place.
  { file: 'api/generated/admin.ts', listener: 'admin', path: '/openapi.json', flags: [] },
] as const

let cluster: Cluster
beforeAll(async () => {
  cluster = await Cluster.start(1)
})
afterAll(() => cluster?.stop())

test.each(APIS)('$file matches $path', async ({ file, listener, path, flags }) => {
  const response = await fetch(`http://127.0.0.1:${cluster.nodes[0]?.[listener]}${path}`)
  expect(response.status).toBe(200)
  const types = execFileSync(process.execPath, [resolve(WEB, 'scripts/api-types/generate.mjs'), ...flags], {
    input: await response.text(),
    encoding: 'utf8',
  })
  if (process.env.WRITE_API_TYPES) writeFileSync(resolve(WEB, file), types)
  const committed = readFileSync(resolve(WEB, file), 'utf8')
  expect(committed, `web/${file} is out of date. Run \`make api-types\` and commit the result`).toBe(types)
})
