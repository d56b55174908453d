import type { conversationPartsEn } from './conversation-parts-en.ts'

export const conversationPartsZhCN: Record<keyof typeof conversationPartsEn, string> = {
  'bot.reason': '原因',
  'bot.question': '问题',
  'bot.summary': '摘要',
  'bot.entities': '识别到的信息',
  'bot.entries': '条目',
  'bot.steps_tried': '已尝试的步骤',

  'handoff.requested': '访客要求转人工',
  'handoff.upset': '访客情绪不满',
  'handoff.low_confidence': '机器人未找到答案',
  'handoff.entry': '匹配的条目设置了转人工',
  'handoff.timeout': '机器人回复超时',
  'handoff.llm': '大模型无法解答',
  'handoff.disabled': '机器人已停用',
  'handoff.taken_over': '客服已接管',

  'conversation_header.due': '剩余 {time}',
  'conversation_header.deadline': '{time} 前回复',
  'conversation_header.overdue': '已超时：{time}',
  'conversation_header.first_response': 'SLA：首次响应时限 {time}',
  'conversation_header.next_response': 'SLA：后续响应时限 {time}',

  'note.edit': '编辑备注',
  'note.edit_mention': '{names} 请查看我在上方编辑的备注。',
  'note.delete_confirm': '永久删除这条备注？',
  'note.empty': '请输入内容，或直接删除备注',
  'note.not_editable': '此备注已无法修改',
  'composer.suggested': '推荐回复',
  'composer.agents_only': '仅客服可见',
  'composer.hide_suggested': '隐藏推荐回复',
  'composer.sources': '参考条目：',
  'composer.replaced': '已替换原文',
}
