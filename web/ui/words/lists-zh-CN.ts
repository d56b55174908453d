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
}
