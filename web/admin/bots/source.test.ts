import { expect, it } from 'vitest'
import { overlaps } from './source.ts'

it.each([
  ['https://shop.example/sitemap.xml', [], true],
  ['http://www.Shop.example/sitemap.xml/#top', ['help/returns'], true],
  ['https://shop.example/sitemap.xml', ['/blog/', '/'], true],
  ['https://shop.example/sitemap.xml', ['/blog/'], false],
  ['https://shop.example/terms.pdf', [], false],
])('%s with the paths %j overlaps a source of the help pages: %s', (url, prefixes, expected) => {
  expect(overlaps({ url, prefixes }, { url: 'https://shop.example/sitemap.xml', prefixes: ['/help/'] })).toBe(expected)
})
