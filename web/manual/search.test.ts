import { expect, test } from 'vitest'
import { excerpt, parseIndex, search } from './search.ts'

const sections = parseIndex(
  [
    'a.html#limits\tAgents\tLimits\tYou can block a visitor, also over HTTPS.',
    'b.html#block\tTeam leads\tBlock a visitor\tOpen the menu.',
    'zh-CN/b.html#屏蔽\t团队管理\t屏蔽一位访客\t打开菜单，需要 HTTPS。',
    'zh-CN/c.html#其他\t客服\t其他\t屏幕被遮蔽时，客服无法访问。',
    '',
  ].join('\n'),
)
const urls = (query: string, isChinese = false) => search(sections, query, isChinese).map(section => section.url)

test('a result has every word, and a match in a heading comes first', () => {
  expect(urls('Visitor block')).toEqual(['b.html#block', 'a.html#limits'])
  expect(urls('team menu')).toEqual(['b.html#block'])
  expect(urls('block nothing')).toEqual([])
  expect(urls(' ')).toEqual([])
})

test('Chinese words are found without spaces, but scattered characters are not', () => {
  expect(urls('屏蔽访客', true)).toEqual(['zh-CN/b.html#屏蔽'])
  expect(urls('菜', true)).toEqual(['zh-CN/b.html#屏蔽'])
})

test('a Chinese question finds its answer', () => {
  for (const query of ['怎么屏蔽访客', '请问我可以在哪里屏蔽访客吗？']) {
    expect(urls(query, true)).toEqual(['zh-CN/b.html#屏蔽'])
  }
})

test('full-width letters match ordinary ones', () => {
  expect(urls('ＨＴＴＰＳ')).toEqual(['a.html#limits', 'zh-CN/b.html#屏蔽'])
})

test("results in the reader's language come first", () => {
  expect(urls('https')).toEqual(['a.html#limits', 'zh-CN/b.html#屏蔽'])
  expect(urls('https', true)).toEqual(['zh-CN/b.html#屏蔽', 'a.html#limits'])
})

test('an excerpt shows the match in a long text', () => {
  expect(excerpt(`${'a '.repeat(200)}Backup${' b'.repeat(200)}`, 'backup')).toMatch(/^….{40}Backup.{114}…$/)
})
