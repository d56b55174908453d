import type { Word } from '../words.ts'
import type { erasureEn } from './erasure-en.ts'

export const erasureZhCN: Record<keyof typeof erasureEn, Word> = {
  'erasure.warning': '该客户在所有渠道的资料、文件和 {n} 个对话将被永久删除。',
  'erasure.open': '{n} 个进行中的对话将结束。',
  'erasure.merged': '其他客户的 {n} 个对话曾合并到该客户的对话中，他们在合并后的邮件也会被删除。',
  'erasure.identities': '删除范围包括所有关联的身份：{names}。',
  'erasure.kept': '“可能是同一人”的其他客户不会被删除，请随后在审计日志中核查。',
  'erasure.done': '已删除该客户的数据。',
  'erasure.other_threads': '该客户不会再收到其他客户邮件对话中的邮件。这些对话中已有的邮件及其中的地址会保留。',
}
