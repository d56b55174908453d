// Parses canned replies from a table.

import { type Column, readTable, toHalfWidth } from '../../ui/import/table.ts'
import type { TeamSettings } from '../people/people-data.ts'
import { isValidShortcut, normalizeShortcut } from '../replies/shortcut.ts'
import type { ImportError } from './import-sheet.tsx'

export interface CannedRow {
  row: number
  shortcut: string
  text: string
  team: string | null
}

export const CANNED_COLUMNS: readonly Column<'shortcut' | 'text' | 'team'>[] = [
  {
    key: 'shortcut',
    isRequired: true,
    names: [
      ...['shortcut', 'short', 'shortcode', 'keyword', 'key', 'command', 'code', 'name', 'title'],
      ...['快捷词', '快捷键', '快捷方式', '快捷短语', '快捷码', '关键词', '代码', '名称', '标题'],
      ...['快捷詞', '快捷鍵', '關鍵詞', '代碼', '名稱', '標題'],
    ],
  },
  {
    key: 'text',
    isRequired: true,
    names: [
      ...['text', 'reply', 'content', 'message', 'body', 'answer', 'response'],
      ...['内容', '回复内容', '回复', '文本', '正文', '话术', '消息'],
      ...['內容', '回覆內容', '回覆', '訊息'],
    ],
  },
  { key: 'team', names: ['team', 'group', 'department', '团队', '分组', '组别', '部门', '團隊', '部門'] },
]

const TEXT_BYTES_MAX = 8192

export async function readCanned(text: string, teams: readonly TeamSettings[]) {
  const table = await readTable(text, CANNED_COLUMNS)
  const errors: ImportError[] = [...table.faults]
  const seen = new Map<string, number>()
  const rows: CannedRow[] = []
  for (const { row, cells } of table.rows) {
    const shortcut = normalizeShortcut(cells.shortcut)
    const team = cells.team ? teamOf(cells.team, teams) : null
    const key = `${shortcut} ${team}`
    const duplicateOf = seen.get(key)
    const reject = (error: Omit<ImportError, 'row'>) => errors.push({ row, ...error })
    if (!shortcut) reject({ text: 'csv.no_shortcut' })
    else if (!isValidShortcut(shortcut)) reject({ text: 'csv.invalid_shortcut', placeholders: { name: shortcut } })
    else if (!cells.text) reject({ text: 'csv.no_text', placeholders: { name: shortcut } })
    else if (new TextEncoder().encode(cells.text).length > TEXT_BYTES_MAX)
      reject({ text: 'csv.text_too_long', placeholders: { name: shortcut } })
    else if (team === undefined) reject({ text: 'csv.unknown_team', placeholders: { name: cells.team } })
    else if (duplicateOf) reject({ text: 'csv.duplicate', placeholders: { name: shortcut, n: duplicateOf } })
    else {
      seen.set(key, row)
      rows.push({ row, shortcut, text: cells.text, team })
    }
  }
  return { rows, errors }
}

/** Finds a team's ID by its name or ID, ignoring case and character width. Undefined if there is no such team. */
export const teamOf = (name: string, teams: readonly TeamSettings[]) =>
  teams.find(team =>
    [team.name, team.team].some(each => toHalfWidth(each).toLowerCase() === toHalfWidth(name).toLowerCase()),
  )?.team
