// Texts for data that is incomplete or out of date, for example while a shard has no leader.
import { withWords } from '../../ui/page-words.ts'

export const useOutageWords = withWords(
  {
    'outage.conversations': 'Some conversations are temporarily unavailable. Retrying…',
    'outage.visitors': 'Some visitors may be missing from this list. Retrying…',
    'outage.results': 'Some results are temporarily missing.',
    'outage.stale': "Couldn't update this list. Retrying…",
    'outage.search_slow': 'Still searching…',
    'outage.search_failed': "Couldn't search messages, so results may be incomplete.",
    'outage.count_partial': 'At least {n}. Some data is temporarily unavailable.',
    'outage.count_stale': "Last known count: {n}. Couldn't update it.",
  },
  {
    'outage.conversations': '部分对话暂时无法显示，正在重试…',
    'outage.visitors': '部分访客可能未显示，正在重试…',
    'outage.results': '部分结果暂时无法显示',
    'outage.stale': '列表未能更新，正在重试…',
    'outage.search_slow': '仍在搜索…',
    'outage.search_failed': '暂时无法搜索消息，结果可能不完整',
    'outage.count_partial': '至少 {n} 个，部分数据暂时无法获取',
    'outage.count_stale': '上次统计为 {n} 个，暂时无法更新',
  },
)
