import type { Word } from '../words.ts'
import type { templatesEn } from './templates-en.ts'

export const templatesZhCN: Record<keyof typeof templatesEn, Word> = {
  'picker.title': '发送 WhatsApp 模板',
  'picker.send': '发送',
  'picker.phone': '手机号（含国家代码）',
  'picker.from': '渠道',
  'picker.template': '模板',
  'picker.unsupported': '{name}：不支持',
  'picker.value': '变量 {name} 的值',
  'picker.link': '{name} 的文件公开网址',
  'picker.preview': '预览',
  'picker.loading': '正在加载模板…',
  'picker.none': '没有可发送的已审核模板，请在 WhatsApp 管理工具中创建。',
  'picker.hint': '请仅向已同意接收消息的用户发送。Meta 会对模板消息收费。',
}
