import { expect, it } from 'vitest'
import type { useSharedWords } from '../shared-words.ts'
import { sharedEn } from '../words/shared-en.ts'
import { sharedZhCN } from '../words/shared-zh-CN.ts'
import { createTranslator } from '../words.ts'
import { describeChanges } from './changes.ts'
import { matchesFilter, NO_FILTER } from './filters.tsx'
import { type AuditPage, readBefore, seqAt } from './read.ts'
import { type Entry, sentenceOf } from './sentence.ts'

const NAMES: Record<string, string> = { a1: 'Fern', a2: 'Moss', t2: 'Sales', '1f': 'Mia' }
const languages = [createTranslator(sharedEn, 'en'), createTranslator(sharedZhCN, 'zh-CN')]

it.each([
  ['PUT /v1/agents/a2/role', {}, 'Fern changed the role of “Moss”', 'Fern 修改了“Moss”的角色'],
  ['PUT /v1/canned/%E9%80%80%24%26', {}, 'Fern saved the canned reply “退$&”', 'Fern 保存了快捷回复“退$&”'],
  ['DELETE /v1/teams/t2', { status: 403 }, 'Fern tried to delete the team “Sales”', 'Fern 尝试删除团队“Sales”'],
  ['DELETE /v1/bots/b/new', { who: 'key:crm' }, 'API key crm changed the bot “b”', 'API 密钥 crm 修改了机器人“b”'],
  ['POST /v1/agents/login', {}, 'Fern signed in to the site', 'Fern 登录了站点'],
  ['PUT /admin/v1/sites/s/teams/t9', {}, 'Fern saved the team “t9” on the site s', 'Fern 保存了团队“t9”（站点 s）'],
  [
    '',
    { method: 'DELETE', target: '/v1/teams/t7 {"name":["Returns",null]}' },
    'Fern deleted the team “Returns”',
    'Fern 删除了团队“Returns”',
  ],
  ['POST /v1/agents/password', {}, 'Fern used a password link', 'Fern 使用了密码链接'],
  [
    'POST /v1/agents/password',
    { phase: 'single' },
    'Fern signed in with their new password',
    'Fern 登录了站点（新密码）',
  ],
  [
    'PUT /v1/seats/a2',
    {},
    'Fern saved the teams, skills or capacity of “Moss”',
    'Fern 保存了“Moss”的团队、技能或接待上限',
  ],
  ['POST /v1/setup', {}, 'Fern set up the site', 'Fern 设置了站点'],
  ['POST /v1/agents/login/code?setup=totp', {}, 'Fern set up an authenticator app', 'Fern 设置了身份验证器'],
  ['PUT /v1/knowledge?file=a&dry_run=true', {}, 'Fern previewed knowledge base entries', 'Fern 预览了知识库条目'],
  ['PUT /v1/knowledge-sources/a?dry_run=true', {}, 'Fern previewed the knowledge source “a”', 'Fern 预览了知识来源“a”'],
  ['POST /v1/knowledge?dry_run=true', {}, 'Fern changed knowledge base entries', 'Fern 修改了知识库条目'],
  ['PUT /v1/bots/b?dry_run=true', {}, 'Fern saved the bot “b”', 'Fern 保存了机器人“b”'],
  [
    '',
    { who: 'system', target: 'review customer 1f, who may have details of an erased visitor' },
    'Review the customer “Mia”, who may have details of an erased visitor',
    '请检查客户“Mia”，其资料可能含有已删除访客的信息',
  ],
  [
    '',
    { who: 'system', target: 'review more than 256 sessions with details of an erased visitor' },
    'More than 256 sessions have details of an erased visitor, too many to list. Search for the rest.',
    '超过 256 个会话含有已删除访客的信息，无法全部列出。请搜索其余会话。',
  ],
  [
    '',
    { who: 'system', target: 'review list may be incomplete' },
    sharedEn['audit.review_incomplete'],
    sharedZhCN['audit.review_incomplete'],
  ],
  [
    '',
    { method: 'PUT', target: '/v1/knowledge-sources/a?dry_run=true {"url":[]}' },
    'Fern previewed the knowledge source “a”',
    'Fern 预览了知识来源“a”',
  ],
  ['POST /v1/filtered-emails/1f/release', {}, 'Fern released a filtered email', 'Fern 放行了一封已过滤的邮件'],
  ['POST /v1/imports', { who: 'key:k' }, 'API key k imported conversation history', 'API 密钥 k 导入了历史对话'],
  ['POST /v1/channel-accounts/w/menu', {}, 'Fern published the menu of the channel “w”', 'Fern 发布了渠道“w”的菜单'],
  [
    'DELETE /v1/conversations/1f/always-allow',
    {},
    'Fern restored the filter for automatic emails from “Mia”',
    'Fern 恢复了对“Mia”的自动邮件的过滤',
  ],
  ['PUT /v1/new/%', {}, 'Fern sent the request PUT /v1/new/%', 'Fern 发送了请求 PUT /v1/new/%'],
])('describes %s in both languages', (request, more, ...expected) => {
  const [method, target] = request.split(' ')
  const entry = { who: 'agent:a1', phase: 'done', status: 200, method, target, ...more } as Entry
  const sentence = (t: unknown) => sentenceOf(entry, (_, id) => NAMES[id], t as ReturnType<typeof useSharedWords>)
  expect(languages.map(sentence)).toEqual(expected)
})

it.each([
  ['{"retention_days":[0,90]}', 'Retention (days): 0 → 90', '保留天数：0 → 90'],
  ['{"agent":[null,"a2"],"role":[null,"admin"]}', 'Teammate: Moss; Role: admin', '成员：Moss; 角色：管理员'],
  [
    '{"teams":[[],["t2"]],"on":[true,false]}',
    'Teams: none → Sales; Enabled: yes → no',
    '团队：无 → Sales; 启用：是 → 否',
  ],
  ['{"actions.1.transfer.team":[null,"t2"]}', 'Transfer to team: Sales', '转接给团队：Sales'],
  ['{"actions.0.transfer.agent":["a1","a2"]}', 'Transfer to teammate: Fern → Moss', '转接给成员：Fern → Moss'],
  ['{"url":[],"helps":[null,false]}', 'url: changed', 'url：已修改'],
  ['to m***@home.example', '', ''],
])('describes the changes %s', (changes, ...expected) => {
  const entry = { target: `/v1/settings ${changes}` } as Entry
  const nameOf = (kind: string, id: string) =>
    kind === (id.startsWith('t') ? 'team' : 'agent') ? NAMES[id] : undefined
  const describe = (language: string) => describeChanges(entry, nameOf, language).join('; ')
  expect(['en', 'zh-CN'].map(describe)).toEqual(expected)
})

it('lists a customer to review under the topic of customers', () => {
  const entry = { target: 'review customer 1f, who may have details of an erased visitor' } as Entry
  const matches = (topic: string) => matchesFilter(entry, { ...NO_FILTER, topic }, () => '')
  expect(['customers', 'team'].map(matches)).toEqual([true, false])
})

/** A log with the entries 6 to 30, one per second, whose pages have at most three entries. */
async function read(query: string) {
  const after = Math.max(5, Number(new URLSearchParams(query).get('after')))
  const entries = [1, 2, 3].map(step => ({ seq: after + step, ts_ms: (after + step) * 1000 }))
  return { cut: { seq: 5 }, head: { seq: 30 }, entries: entries.filter(({ seq }) => seq <= 30) } as unknown as AuditPage
}

it('reads backward without gaps, even if pages are cut short', async () => {
  const seqs = []
  for (let end: number | null = await seqAt(read, Infinity); end !== null; ) {
    const page = await readBefore(read, end, 10)
    seqs.push(...page.entries.map(({ seq }) => seq))
    end = page.next
  }
  expect(seqs).toEqual(Array.from({ length: 25 }, (_, at) => 30 - at))
})

it('finds the first entry of a time', async () => {
  expect(await Promise.all([0, 12_000, 12_001, 99_000].map(ms => seqAt(read, ms)))).toEqual([6, 12, 13, 31])
})
