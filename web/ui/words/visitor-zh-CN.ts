import type { Word } from '../words.ts'
import type { visitorEn } from './visitor-en.ts'

export const visitorZhCN: Record<keyof typeof visitorEn, Word> = {
  'contact.name': '姓名',
  'contact.email': '邮箱',
  'contact.phone': '电话',
  'contact.edit_name': '编辑姓名',
  'contact.edit_email': '编辑邮箱',
  'contact.edit_phone': '编辑电话',
  'contact.add_email': '添加邮箱',
  'contact.add_phone': '添加电话',
  'contact.required': '请填写邮箱或电话',
  'contact.invalid_name': '姓名过长或包含换行，请修改',
  'contact.invalid_phone': '请输入有效的电话号码，例如 138 0013 8000',
  'contact.verified_email': '该客户身份已验证，只有主管才能修改其邮箱',
  'contact.view_customer': '查看客户',
  'contact.user_id': '用户 ID',
  'contact.time_zone': '时区',
  'contact.forbidden': '你的角色无权执行此操作',
  'contact.failed': '请求被拒绝：',
  'contact.linking': '升级或恢复后仍在关联客户，请几分钟后重试',

  'block.submit': '拉黑',
  'block.unblock': '解除拉黑',
  'block.confirm': '拉黑{name}？',
  'block.warning': '拉黑后，对方在所有渠道都无法发送消息和文件。你可以随时解除',
  'block.duration': '时长',
  'block.days': '{n} 天',
  'block.forever': '直到手动解除',
  'block.blocked': '已拉黑',
  'block.until': '已拉黑至 {time}',
}
