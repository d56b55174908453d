import type { Word } from '../words.ts'
import type { composerEn } from './composer-en.ts'

export const composerZhCN: Record<keyof typeof composerEn, Word> = {
  'pane.assign': '分配',
  'log.sent': '已发送',

  'write.comma': '、',
  'write.notifies': '将通知：{names}',
  'write.no_teammate': '未找到成员：{names}',
  'write.unfilled': '该访客的 {variable} 没有值，请替换或删除后再发送',

  'format.title': '格式',
  'format.bold': '加粗',
  'format.bullets': '无序列表',
  'format.numbers': '有序列表',
  'format.link': '链接',
  'format.code': '代码',
  'format.preview': '预览',
  'format.empty': '暂无可预览的内容',

  'saved.menu': '保存或管理快捷回复',
  'saved.title': '个人快捷回复',
  'saved.save_as': '存为快捷回复',
  'saved.new': '新建快捷回复',
  'saved.edit': '编辑快捷回复',
  'saved.edit_one': '编辑 /{name}',
  'saved.none': '保存常用的回复，之后在输入框中输入 / 即可插入',
  'saved.shortcut': '快捷词',
  'saved.text': '内容',
  'saved.hint': '仅你本人可用。支持 {visitor}、{agent} 等变量',
  'saved.fallback': '您',
  'saved.delete': '删除',
  'saved.confirm_delete': '确认删除',
  'saved.bad_shortcut': '快捷词仅支持文字、数字和 - _ .，不能有空格，最多 21 个汉字或 64 个字母',
  'saved.taken': '你已有使用该快捷词的回复，请换一个',
  'saved.bad_text': '请输入内容，最多约 2,700 个汉字',
  'saved.refused': '保存失败。如果快捷回复过多，请删除一些后重试',
}
