import type { Word } from '../words.ts'
import type { erasureEn } from './erasure-en.ts'

export const erasureZhCN: Record<keyof typeof erasureEn, Word> = {
  'erasure.warning': '该客户在所有渠道的资料、文件和 {n} 个对话将被永久删除。',
  'erasure.open': '{n} 个进行中的对话将结束。',
  'erasure.merged': '其他客户的 {n} 个对话曾合并到该客户的对话中，他们在合并后的邮件也会被删除。',
  'erasure.identities': '删除范围包括所有关联的身份：{names}。',
  'erasure.kept': '“可能是同一人”的其他客户不会被删除，请随后在审计日志中核查。',
  'erasure.done': '已删除该客户的数据。',
  'erasure.linked': '其中 {n} 个工单源于他人对该客户相关邮件的回复{numbers}。',
  'erasure.participant': '该客户在其他客户的 {n} 个工单中的邮件和邮箱地址也会被删除{numbers}。',
  'erasure.archived': '其中 {n} 个工单的已归档邮件保持不变{numbers}。',
  'erasure.numbers': '（{numbers}）',
  'erasure.other_threads': '该客户不会再收到其他客户工单中的邮件。他人在这些工单中写的内容可能仍会提到或引用该客户。',
  'erasure.progress': '正在删除，还剩 {n} 个对话。离开后删除仍会继续。',
}
