import type { Word } from '../words.ts'
import type { adminConditionsEn } from './admin-conditions-en.ts'

export const adminConditionsZhCN: Record<keyof typeof adminConditionsEn, Word> = {
  'condition.no_mailbox': '无',
  'condition.has_warnings': '有警告',
  'hours.clear_warning': '每周的工作时间和所有节假日都将被删除，团队将视为全天接待。',
  'step.removed_team': '已删除的团队',
  'step.removed_agent': '无法接待的成员',
  'step.team_is_gone': '该团队已删除，请重新选择。',
  'step.agent_is_gone': '该成员已被移除、停用或只有查看权限，请重新选择。',
  'step.must_be_last': '此步骤之后不能再有其他步骤。',
  'step.unknown_variable': '{variable} 不是变量，请替换或删除。',
  'step.no_fallback': '{variable} 没有值时会留下空白。请加上默认值，例如 {example}。',
  'variable.insert': '插入变量',
  'variable.visitor_name': '客户称呼',
  'variable.visitor_name_fallback': '尊敬的客户',
  'variable.agent_name': '客服昵称',
  'variable.agent_name_fallback': '客服团队',
  'variable.ticket_number': '工单编号',
  'variable.visitor_email': '客户邮箱',
  'variable.fallback': '未知',
}
