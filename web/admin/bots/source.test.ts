import { expect, it } from 'vitest'
import { changedSettings, overlaps } from './source.ts'

it.each([
  ['https://shop.example/sitemap.xml', [], true],
  ['http://www.Shop.example/sitemap.xml/#top', ['help/returns'], true],
  ['https://shop.example/sitemap.xml', ['/blog/', '/'], true],
  ['https://shop.example/sitemap.xml', ['/blog/'], false],
  ['https://shop.example/terms.pdf', [], false],
])('%s with the paths %j overlaps a source of the help pages: %s', (url, prefixes, expected) => {
  expect(overlaps({ url, prefixes }, { url: 'https://shop.example/sitemap.xml', prefixes: ['/help/'] })).toBe(expected)
})

it('a source that discovers pages overlaps the sources below its address', () => {
  const website = { url: 'https://shop.example', prefixes: [], discover: true }
  const terms = { url: 'https://www.shop.example/terms', prefixes: [] }
  expect([overlaps(website, terms), overlaps(terms, website)]).toEqual([true, true])
  expect(overlaps({ ...website, discover: false }, terms)).toBe(false)
})

it('sends only the settings that were changed', () => {
  const initial = { discover: true, robots: true, url: '' }
  expect(changedSettings({ discover: true, robots: false }, initial)).toEqual({ robots: false })
})
