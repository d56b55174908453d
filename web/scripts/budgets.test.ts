// What visitors load before they see something, as it is committed in web/dist.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, test } from 'vitest'

const dist = (path: string) => readFileSync(resolve(import.meta.dirname, '../dist', path))

test('the loader has at most 3 KB', () => {
  expect(dist('widget.js.gz').length).toBeLessThanOrEqual(3 * 1024)
})

test("the panel's first screen has at most 20 KB of scripts, with its words", () => {
  const [, script] = /src="\.\.\/(assets\/[^"]+\.js)"/.exec(dist('widget/index.html').toString()) ?? []
  const words = readdirSync(resolve(import.meta.dirname, '../dist/assets')).find(name => /^en-.*\.js\.gz$/.test(name))
  const sizes = [`${script}.gz`, `assets/${words}`].map(path => dist(path).length)
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(20 * 1024)
})

test.each([
  ['console', 'console|composer'],
  ['admin', 'console|composer|admin|admin-systems|admin-bots|import|shared'],
])('the page %s loads at most 120 KB first, with its styles and words', (name, dictionaries) => {
  const page = dist(`${name}/index.html`).toString()
  const named = Array.from(page.matchAll(/"\.\.\/(assets\/[^"]+\.(?:js|css))"/g), match => match[1] ?? '')
  const words = readdirSync(resolve(import.meta.dirname, '../dist/assets')).filter(file =>
    new RegExp(`^((${dictionaries})-)?(en|zh-CN)-.*\\.js$`).test(file),
  )
  const sizes = [...named, ...words.map(name => `assets/${name}`)].map(path => {
    const packed = `${path}.gz`
    return dist(existsSync(resolve(import.meta.dirname, '../dist', packed)) ? packed : path).length
  })
  expect(named.length).toBeGreaterThanOrEqual(2)
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(120 * 1024)
})

test('the page about the cluster loads at most 120 KB, and nothing later: its node may be gone', () => {
  const page = dist('cluster/index.html').toString()
  const named = Array.from(page.matchAll(/"\.\.\/(assets\/[^"]+\.(?:js|css))"/g), match => match[1] ?? '')
  const words = readdirSync(resolve(import.meta.dirname, '../dist/assets')).filter(file =>
    /^(cluster-)?(en|zh-CN)-.*\.js\.gz$/.test(file),
  )
  const sizes = [...named.map(path => `${path}.gz`), ...words.map(file => `assets/${file}`)]
  expect(named.length).toBeGreaterThanOrEqual(2)
  expect(sizes.map(path => dist(path).length).reduce((sum, size) => sum + size)).toBeLessThanOrEqual(120 * 1024)
})
