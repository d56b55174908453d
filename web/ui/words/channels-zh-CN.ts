import type { Word } from '../words.ts'
import type { channelsEn } from './channels-en.ts'

export const channelsZhCN: Record<keyof typeof channelsEn, Word> = {
  'reply_window.messages_left': '还可发送 {n} 条消息',
  'reply_window.messages_left_until': '还可发送 {n} 条消息，截至 {time}',
  'reply_window.to': '收件人：{address}',
  'reply_window.other_address': '回复仍会发往 {address}。如需发往修改后的地址，请在“客户”中点击“新邮件”。',
  'reply_window.subject': '主题：{subject}',
  'reply_window.until': '可在 {time} 前回复',
  'reply_window.closed': '已超过回复时限。访客再次发来消息后才能回复，你仍可添加备注。',
  'reply_window.used': '回复条数已用完。访客再次发来消息后才能回复，你仍可添加备注。',
  'reply_window.split': '内容超过单条消息的长度上限，将拆分发送。',
  'reply_window.too_long': '内容拆分后将超过剩余条数，请缩短后再发送。',
  'template.send': '发送跟进模板',
  'template.sent': '模板每天可发送一次，发送状态见对话。',
  'template.missing': '此渠道未设置模板，请让管理员在“渠道”中添加。',
  'template.failed': '模板发送失败，请重试。',
  'delivery.failed': '未送达。',
  'delivery.resend': '重新发送',
  'delivery.resend_failed': '无法重新发送这条消息。',
  'delivery.window_closed': '已超过回复时限。',
  'delivery.quota_used': '已达到平台的回复条数上限。',
  'delivery.unreachable': '访客已屏蔽此账号或无法联系。',
  'delivery.unsupported': '平台不支持此内容。',
  'delivery.account_off': '渠道已停用或删除。',
  'delivery.expired': '重试一天后仍未成功。',
  'delivery.other': '平台返回了错误。',
}
