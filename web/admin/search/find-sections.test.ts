import { expect, it } from 'vitest'
import { groups, sections } from '../sections.ts'
import { loadAdminTranslator } from '../words.ts'
import { findSections, isCustomerImport, isPersonalDataRequest } from './find-sections.ts'
import { keywordsBySection } from './keywords.ts'

async function find(locale: string, query: string): Promise<string[]> {
  const t = await loadAdminTranslator(locale)
  const all = groups
    .flatMap(({ pages }) => pages)
    .flatMap(page => page.sections.map(({ id, name }) => ({ key: id, text: t(name), page: t(page.name) })))
  return findSections(all, query).map(({ key }) => key)
}

it('every page has keywords in English and Chinese', () => {
  expect(Object.keys(keywordsBySection).sort()).toEqual(sections.map(({ id }) => id).sort())
  for (const [id, { en, zh }] of Object.entries(keywordsBySection)) {
    expect(en, id).toMatch(/[a-z]/i)
    expect(zh, id).toMatch(/\p{Script=Han}/u)
  }
})

it.each([
  ['mail', ['add a mailbox', '添加邮箱', 'IMAP', 'mailb', 'ｉｍａｐ', 'inboxes', 'Email notifications', '邮件通知']],
  ['sign-in', ['require a second factor', '要求两步验证', '双重认证', 'SSO', '2FA', '开启2fa', 'password']],
  ['channels', ['WhatsApp', 'WeChat', 'Telegram']],
  ['canned', ['saved replies']],
  ['routing', ['round robin', 'routing rule']],
  ['hours', ['office hours', 'timezone', '营业时间']],
  ['triggers', ['Triggers', '触发器']],
  ['identity', ['Identity verification']],
  ['encryption', ['encrypt', '加密']],
  ['experiments', ['A/B test', '灰度']],
  ['automations', ['create a rule', '创建规则']],
  ['people', ['reset password', '重置密码', 'deactivate', '停用']],
  ['bots/knowledge', ['FAQ', '常见问题', 'Knowledge base', '知识库']],
  ['reports', ['CSAT', '满意度']],
  ['plugins', ['plugin', '插件']],
])('the search lists %s first in both languages', async (id, queries) => {
  for (const locale of ['en', 'zh-CN'])
    for (const query of queries) expect((await find(locale, query))[0], `${locale}: ${query}`).toBe(id)
})

it('an empty query lists every page, and a part of a word lists none', async () => {
  expect(await find('en', ' ')).toEqual(sections.map(({ id }) => id))
  expect(await find('en', 'AI')).toEqual(['bots/llms', 'bots'])
  expect(await find('en', 'zzz')).toEqual([])
})

it('an import of customers leads to the console, but an import of history does not', () => {
  expect(['import customers', 'Contacts CSV', '导入客户'].every(isCustomerImport)).toBe(true)
  expect(['import', 'import history', 'erase a customer'].some(isCustomerImport)).toBe(false)
})

it('an away message is found for the widget and for messaging apps', async () => {
  for (const query of ['away message', '离线消息']) expect(await find('en', query)).toEqual(['appearance', 'channels'])
})

it("a page's name lists its tabs, after a tab of that name", async () => {
  expect(await find('en', 'Fields and labels')).toEqual(['attributes', 'attributes/customer', 'labels'])
  expect(await find('en', 'labels')).toEqual(['labels', 'attributes', 'attributes/customer'])
})

it("a request for a customer's data leads to the console", () => {
  expect(['erase a customer', 'delete visitor', '删除客户', 'GDPR'].every(isPersonalDataRequest)).toBe(true)
  expect(['delete a team', 'export', 'customer field'].some(isPersonalDataRequest)).toBe(false)
})
