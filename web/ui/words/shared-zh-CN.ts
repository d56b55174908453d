import type { Word } from '../words.ts'
import type { sharedEn } from './shared-en.ts'

export const sharedZhCN: Readonly<Record<keyof typeof sharedEn, Word>> = {
  'api.title': 'API',
  'api.operators': '这些页面上的所有操作都可以通过 API 完成',
  'api.find': '搜索接口',
  'api.none': '没有匹配的接口',
  'api.body': '请求体',
  'api.file': '请求体是文件，请用下方命令测试',
  'api.required': '必填',
  'api.send': '发送',
  'api.real': '此请求将以你的身份执行，并修改真实数据',
  'api.no_answer': '无法连接服务器，请检查网络后重试',
  'api.bad_json': '请求体不是有效的 JSON：{why}',
  'api.command': '命令行',
  'api.answers': '响应',
  'api.raw': 'OpenAPI 规范',
  'audit.about': '记录管理员的每次更改及其时间和 IP 地址，任何篡改都会留下痕迹',
  'audit.none': '暂无操作记录',
  'audit.newest': '查看最新记录',
  'audit.earlier': '查看更早记录',
  'audit.when': '时间',
  'audit.who': '操作人',
  'audit.what': '操作',
  'audit.address': 'IP 地址',
  'audit.refused': '已拒绝',
  'audit.open': '结果未知',
}
