// Parses teammates from a table.
import type { Role } from '../../api/types.ts'
import { type Column, readTable, toHalfWidth } from '../../ui/import/table.ts'
import { parseList, type TeamSettings } from '../people/people-data.ts'
import { teamOf } from './canned-import.ts'
import type { ImportError } from './import-sheet.tsx'

export interface PersonRow {
  row: number
  /** The login name. */
  name: string
  /** The name that visitors see. If it is empty, they see the site's name. */
  displayName: string
  /** Empty if the row has none. */
  email: string
  role: Role
  teams: readonly string[]
  skills: readonly string[]
  capacity: number | null
}

export const PEOPLE_COLUMNS: readonly Column<
  'name' | 'displayName' | 'email' | 'role' | 'teams' | 'skills' | 'capacity'
>[] = [
  {
    key: 'name',
    isRequired: true,
    names: [
      ...['login', 'loginname', 'username', 'user', 'account', 'email', 'emailaddress', 'mail'],
      ...['登录名', '用户名', '账号', '帐号', '账户', '邮箱', '电子邮箱', '邮件', 'name'],
    ],
  },
  {
    key: 'displayName',
    names: ['displayname', 'shownname', 'nickname', 'fullname', 'name', '显示名称', '显示名', '昵称', '姓名', '名称'],
  },
  { key: 'email', names: ['email', 'emailaddress', 'mail', '邮箱', '电子邮箱', '邮件'] },
  { key: 'role', names: ['role', 'permission', '角色', '权限'] },
  { key: 'teams', names: ['teams', 'team', 'groups', 'group', 'department', '团队', '分组', '部门'] },
  { key: 'skills', names: ['skills', 'skill', '技能'] },
  { key: 'capacity', names: ['capacity', 'conversationsatthesametime', 'atonce', 'limit', '同时接待', '接待上限'] },
]

const ROLES: Readonly<Record<string, Role>> = {
  '': 'agent',
  ...{ viewer: 'viewer', agent: 'agent', supervisor: 'supervisor', admin: 'admin', owner: 'owner' },
  ...{ administrator: 'admin', 只读: 'viewer', 客服: 'agent', 主管: 'supervisor', 管理员: 'admin', 所有者: 'owner' },
}
const EMAIL = /^[^\s@]+@[^\s@]+\.[^\s@]+$/
const LOGIN = /^(?!\.+$)[A-Za-z0-9._@-]{1,64}$/

export async function readPeople(text: string, teams: readonly TeamSettings[]) {
  const table = await readTable(text, PEOPLE_COLUMNS)
  const errors: ImportError[] = [...table.faults]
  const seen = new Map<string, number>()
  const rows: PersonRow[] = []
  for (const { row, cells } of table.rows) {
    const { displayName } = cells
    const name = toHalfWidth(cells.name)
    const email = toHalfWidth(cells.email) || (EMAIL.test(name) ? name : '')
    const role = ROLES[toHalfWidth(cells.role).toLowerCase()]
    const namedTeams = parseList(cells.teams).map(teamName => ({ teamName, team: teamOf(teamName, teams) }))
    const unknown = namedTeams.find(({ team }) => !team)
    const duplicateOf = seen.get(name.toLowerCase())
    const capacity = cells.capacity === '' ? null : Number(toHalfWidth(cells.capacity))
    const reject = (error: Omit<ImportError, 'row'>) => errors.push({ row, ...error })
    if (!name) reject({ text: 'csv.no_username' })
    else if (!LOGIN.test(name)) reject({ text: 'csv.invalid_username', placeholders: { name } })
    else if (email && !EMAIL.test(email)) reject({ text: 'csv.invalid_email', placeholders: { name: email } })
    else if (!role) reject({ text: 'csv.invalid_role', placeholders: { name: cells.role } })
    else if (unknown) reject({ text: 'csv.unknown_team', placeholders: { name: unknown.teamName } })
    else if (capacity !== null && !(Number.isInteger(capacity) && capacity >= 0 && capacity <= 10_000))
      reject({ text: 'csv.invalid_capacity', placeholders: { name: cells.capacity } })
    else if (duplicateOf) reject({ text: 'csv.duplicate', placeholders: { name, n: duplicateOf } })
    else {
      seen.set(name.toLowerCase(), row)
      const ids = namedTeams.flatMap(({ team }) => team ?? [])
      rows.push({ row, name, displayName, email, role, teams: ids, skills: parseList(cells.skills), capacity })
    }
  }
  return { rows, errors }
}
