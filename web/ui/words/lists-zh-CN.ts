import type { listsEn } from './lists-en.ts'

export const listsZhCN: Record<keyof typeof listsEn, string> = {
  'list_tabs.label': '显示',
  'list_tabs.open': '未结束',
  'list_tabs.everyone': '所有人',
  'list_tabs.you': '我的',
  'list_tabs.period': '最近 {n} 天',
  'owner.offline': '离线',
  'owner.invited': '尚未登录过',
  'owner.suspended': '已停用',
  'owner.current': '负责人',
  'transfer.at_capacity': '已满',
  'transfer.away': '离开',
  'transfer.offline': '离线',
  'filter.remove': '移除筛选条件：{name}',
  'view.remove': '删除视图',

  'password.link_notice': '有人为你的账号生成了密码重置链接。在{time} 之前，持有该链接的人都可以设置你的密码。',
  'password.link_hint': '如非本人申请，请修改密码或撤销链接。撤销后，你的所有设备都会退出登录。',
  'password.link_revoke': '撤销链接并退出登录',
  'password.link_revoke_failed': '链接撤销失败，请稍后重试',
  'seat.out_of_office_on': '你正在休假，不会收到新对话。',
}
