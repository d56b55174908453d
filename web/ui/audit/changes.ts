// Reads the changed fields that follow the request in an entry's target, and describes them.
import { sanitizeName } from '../text.ts'

/** Returns the name of an `agent`, `team` or `session`, if it is known. */
export type NameOf = (kind: string, id: string) => string | undefined
/** Returns the label of a field in its form, and how the form shows a value of it. Null if nobody set the field. */
export type Wording = (
  field: string,
) => { label: string; format(value: unknown): string | undefined } | null | undefined
/** The values before and after, or an empty list if the log omits them. */
type Changes = Readonly<Record<string, readonly unknown[]>>

/** English and Chinese labels for the fields that no `Wording` knows. Others keep their name in the API. */
const LABELS: Readonly<Record<string, readonly [string, string]>> = {
  accept_s: ['Time to accept (seconds)', '接受时限（秒）'],
  added: ['Added', '新增'],
  agent: ['Teammate', '成员'],
  api_key: ['Name', '名称'],
  archive_after_days: ['Archive after (days)', '归档天数'],
  capacity: ['Capacity', '接待上限'],
  changed: ['Changed', '修改'],
  credentials: ['Credentials', '凭据'],
  enabled: ['Enabled', '启用'],
  'fields.signature': ['Signature', '签名'],
  helps: ['Takes overflow', '接收溢出对话'],
  hours: ['Business hours', '工作时间'],
  identity: ['Identity verification', '身份验证'],
  imported: ['Imported', '导入'],
  name: ['Name', '名称'],
  network: ['Network', '网络'],
  on: ['Enabled', '启用'],
  rejected: ['Rejected', '拒绝'],
  require_second_factor: ['Require a second factor', '要求两步验证'],
  retention_days: ['Retention (days)', '保留天数'],
  revoked: ['Revoked API keys', '已撤销的 API 密钥'],
  role: ['Role', '角色'],
  scopes: ['Permissions', '权限'],
  secrets: ['Credentials', '凭据'],
  setting: ['Value', '值'],
  skills: ['Skills', '技能'],
  suspended: ['Suspended', '停用'],
  team: ['Team', '团队'],
  teams: ['Teams', '团队'],
  text: ['Text', '内容'],
  'transfer.agent': ['Transfer to teammate', '转接给成员'],
  'transfer.team': ['Transfer to team', '转接给团队'],
  word: ['Word', '词语'],
}
const WORDS = {
  en: { yes: 'yes', no: 'no', none: 'none', changed: 'changed', colon: ': ', comma: ', ' },
  'zh-CN': { yes: '是', no: '否', none: '无', changed: '已修改', colon: '：', comma: '、' },
}
const ROLES: Readonly<Record<string, string>> = {
  viewer: '只读',
  agent: '客服',
  supervisor: '主管',
  admin: '管理员',
  owner: '所有者',
}

/** A path has no spaces, so the first space ends it. */
export function splitTarget(target: string): { request: string; changes: Changes } {
  const [, request, json] = /^(\/\S*) (\{.*\})$/s.exec(target) ?? []
  try {
    if (request && json) return { request, changes: JSON.parse(json) as Changes }
  } catch {
    // The whole target is then shown as the request.
  }
  return { request: target, changes: {} }
}

/** The last part of a field's path says what its ID refers to, as in `actions.1.transfer.team` or `teams.0`. */
const kindOf = (field: string) => /(?:^|\.)(team|agent)s?(?:\.\d+)?$/.exec(field)?.[1] ?? field

/** Returns one text for each changed field, such as "Role: agent → admin". */
export function describeChanges(
  { target }: { target: string },
  nameOf: NameOf,
  language: string,
  wording?: Wording,
): string[] {
  const isChinese = language === 'zh-CN'
  const words = WORDS[isChinese ? 'zh-CN' : 'en']
  const labelOf = (field: string) =>
    wording?.(field)?.label ?? LABELS[field.replace(/^actions\.\d+\.(?=transfer\.)/, '')]?.[isChinese ? 1 : 0] ?? field
  const show = (field: string, value: unknown): string => {
    if (Array.isArray(value)) return value.map(item => show(field, item)).join(words.comma) || words.none
    if (value === null || value === '') return words.none
    const formatted = wording?.(field)?.format(value)
    if (formatted) return formatted
    if (typeof value === 'boolean') return value ? words.yes : words.no
    if (typeof value === 'object' && wording) {
      const parts = Object.entries(value).filter(([, part]) => part !== null)
      return `(${parts.map(([name, part]) => labelOf(name) + words.colon + show(name, part)).join(words.comma)})`
    }
    if (typeof value !== 'string') return JSON.stringify(value)
    if (field === 'role') return (isChinese && ROLES[value]) || value
    return sanitizeName(nameOf(kindOf(field), value) ?? value)
  }
  // A switch that is off in something new or removed has not changed.
  const isNews = (pair: readonly unknown[]) => !(pair.includes(null) && pair.includes(false))
  return Object.entries(splitTarget(target).changes)
    .filter(([field, pair]) => isNews(pair) && wording?.(field) !== null)
    .map(([field, pair]) => {
      const values = (pair[0] === null ? pair.slice(1) : pair).map(value => show(field, value))
      return `${labelOf(field)}${words.colon}${values.join(' → ') || words.changed}`
    })
}
