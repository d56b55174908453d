import { expect, it } from 'vitest'
import { groupsFor, sectionForHash, sections } from '../sections.ts'
import { loadAdminTranslator } from '../words.ts'
import { findSections, isCustomerImport } from './find-sections.ts'
import { keywordsBySection } from './keywords.ts'

async function find(locale: string, query: string): Promise<string[]> {
  const t = await loadAdminTranslator(locale)
  const all = sections.map(({ id, name }) => ({ key: id, text: t(name) }))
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
  ['channels', ['away message', '离线消息']],
  ['canned', ['saved replies']],
  ['routing', ['office hours', 'timezone', 'round robin', '营业时间']],
  ['automations', ['create a rule', '创建规则']],
  ['visitors', ['erase a customer', '删除客户', 'GDPR']],
  ['people', ['reset password', '重置密码', 'deactivate', '停用']],
  ['bots/knowledge', ['FAQ', '常见问题']],
  ['reports', ['CSAT', '满意度']],
  ['plugins', ['plugin', '插件']],
])('the search lists %s first in both languages', async (id, queries) => {
  for (const locale of ['en', 'zh-CN'])
    for (const query of queries) expect((await find(locale, query))[0], `${locale}: ${query}`).toBe(id)
})

it('an empty query lists every page, and a part of a word lists none', async () => {
  expect(await find('en', ' ')).toEqual(sections.map(({ id }) => id))
  expect(await find('en', 'AI')).toEqual(['bots', 'bots/llms'])
  expect(await find('en', 'zzz')).toEqual([])
})

it('an import of customers leads to the console, but an import of history does not', () => {
  expect(['import customers', 'Contacts CSV', '导入客户'].every(isCustomerImport)).toBe(true)
  expect(['import', 'import history', 'erase a customer'].some(isCustomerImport)).toBe(false)
})

it('released links open the same pages', () => {
  const ids = `appearance install link channels people teams sign-in routing sla bots bots/knowledge bots/review
    bots/llms triggers canned macros labels attributes webhooks plugins api-keys identity api mail audit retention
    encryption visitors blocklist reports experiments`.split(/\s+/)
  expect(ids.map(id => sectionForHash(`#${id}`, 'owner'))).toEqual(ids)
})

it('a role sees no group without pages', () => {
  expect(groupsFor('viewer').map(({ name }) => name)).toEqual(['group.insights'])
  expect(groupsFor('agent')).toEqual([])
})
