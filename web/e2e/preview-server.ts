// Builds the preview pages once per run, and serves them to all test files.
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { build, preview } from 'vite'
import type { TestProject } from 'vitest/node'

declare module 'vitest' {
  interface ProvidedContext {
    previewUrl: string
  }
}

const WEB = resolve(import.meta.dirname, '..')
/** Each page with the pages that it embeds. Separate builds keep their styles in the order of the real pages. */
const BUILDS = [
  ['widget/states.html'],
  ['console/states.html'],
  ['admin/states.html', 'admin/preview/index.html'],
  ['cluster/states.html'],
]

export default async function setup(project: TestProject) {
  const outDir = mkdtempSync(join(tmpdir(), 'everdesk-screens-'))
  const shared = { configFile: join(WEB, 'vite.config.ts'), logLevel: 'error' } as const
  for (const pages of BUILDS) {
    const input = pages.map(page => join(WEB, page))
    await build({ ...shared, build: { outDir, minify: false, rolldownOptions: { input } } })
  }
  copyFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), join(outDir, 'axe.js'))
  writeFileSync(join(outDir, 'favicon.ico'), '')
  // Chromium keeps the compiled code of cached scripts, which halves the time per screen.
  const headers = { 'Cache-Control': 'max-age=3600' }
  const server = await preview({ ...shared, build: { outDir }, preview: { port: 0, host: '127.0.0.1', headers } })
  project.provide('previewUrl', server.resolvedUrls?.local[0] ?? '')
  return async () => {
    await server.close()
    rmSync(outDir, { recursive: true, force: true })
  }
}
