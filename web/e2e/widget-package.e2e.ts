// Installs the widget's package from a real node into a new project outside the checkout, without a registry.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import integrity from '../npm/releases/integrity.json'
import { openWidget, TestSite } from './test-site.ts'

const site = new TestSite()
const project = mkdtempSync(join(tmpdir(), 'everdesk-shop-'))
const tool = (name: string) => resolve(import.meta.dirname, '../node_modules/.bin', name)

beforeAll(() => site.start())
afterAll(async () => {
  await site.stop()
  rmSync(project, { recursive: true, force: true })
})

function run(program: string, ...args: string[]) {
  return promisify(execFile)(program, args, { cwd: project, timeout: 90_000 })
}

/** Runs npm with an empty cache. Its registry is the test's proxy, which has no packages. */
function npm(...args: string[]) {
  const cache = mkdtempSync(join(project, '.cache-'))
  const flags = ['--no-audit', '--no-fund', '--no-update-notifier', '--noproxy=127.0.0.1,localhost']
  return run('npm', ...args, ...flags, `--cache=${cache}`, `--registry=${site.base}no-registry/`)
}

test('a new project follows the install page and opens the chat', async () => {
  const admin = await site.logIn('/desk/admin/#install')
  await admin.getByText('npm', { exact: true }).click()
  const command = await admin.locator('pre', { hasText: 'npm install' }).innerText()
  const code = await admin.locator('pre', { hasText: 'import' }).innerText()

  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }')
  writeFileSync(join(project, '.npmrc'), 'allow-remote=root\n')
  await npm(...command.split(' ').slice(1))
  await npm('ci')
  const examples = readdirSync(join(project, 'node_modules/@everdesk/widget/examples'))
  expect(examples).toEqual(['react.tsx', 'vue.vue'])

  writeFileSync(
    join(project, 'main.ts'),
    `${code}\n// @ts-expect-error The site is required.\nvoid (() => boot('', {}))`,
  )
  await run(tool('tsc'), '--strict', '--noEmit', '--module', 'nodenext', 'main.ts')
  await run(tool('rolldown'), 'main.ts', '--file', 'bundle.js')
  const bundle = readFileSync(join(project, 'bundle.js'), 'utf8')
  site.proxy.pages['/bundled'] = { body: `<!doctype html><title>Shop</title><script type="module">${bundle}</script>` }
  const panel = await openWidget(await site.open('/bundled'))
  await panel.getByRole('button', { name: 'Send us a message' }).waitFor()
})

test('the node serves every packed version with its original hash', async () => {
  for (const [name, hash] of Object.entries(integrity)) {
    const response = await fetch(`${site.base}widget/${name}`)
    const bytes = Buffer.from(await response.arrayBuffer())
    expect(`sha512-${createHash('sha512').update(bytes).digest('base64')}`, name).toBe(hash)
  }
})
