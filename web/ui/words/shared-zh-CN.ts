import type { Word } from '../words.ts'
import type { sharedEn } from './shared-en.ts'

export const sharedZhCN: Readonly<Record<keyof typeof sharedEn, Word>> = {
  'api.title': 'API',
  'api.description': '这些页面上的所有操作都可以通过 API 完成',
  'api.search': '搜索接口',
  'api.no_matches': '没有匹配的接口',
  'api.body': '请求体',
  'api.file_body_hint': '请求体是文件，请用下方命令测试',
  'api.required': '必填',
  'api.send': '发送',
  'api.live_warning': '此请求将以你的身份执行，并修改真实数据',
  'api.unreachable': '无法连接服务器，请检查网络后重试',
  'api.invalid_json': '请求体不是有效的 JSON：{why}',
  'api.command': '命令行',
  'api.responses': '响应',
  'api.specification': 'OpenAPI 规范',
  'audit.description': '记录管理员的每次更改及其时间和 IP 地址，任何篡改都会留下痕迹',
  'audit.empty': '暂无操作记录',
  'audit.show_latest': '查看最新记录',
  'audit.show_older': '查看更早记录',
  'audit.time': '时间',
  'audit.user': '操作人',
  'audit.action': '操作',
  'audit.ip_address': 'IP 地址',
  'audit.denied': '已拒绝',
  'audit.outcome_unknown': '结果未知',
}
