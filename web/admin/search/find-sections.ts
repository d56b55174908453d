import { matchesQuery } from '../../ui/find-text.ts'
import { keywordsBySection } from './keywords.ts'

/** Higher than the length of any keyword. */
const PAGE_SCORE = 100
const NAME_SCORE = PAGE_SCORE + 1

interface Names {
  /** The section's ID. */
  key: string
  text: string
  page: string
}

/** Returns the sections that match a word or a phrase such as "add a mailbox", best first. */
export function findSections<Found extends Names>(all: readonly Found[], query: string): Found[] {
  return all
    .map(section => ({ section, score: scoreOf(section, query) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .map(({ section }) => section)
}

/** Whether the query asks for the import of customers, which is in the console. */
export const isCustomerImport = (query: string) =>
  /import|upload|csv|导入|上传/i.test(query) && /cust|contact|客户|联系人/i.test(query)

/** Whether the query asks to export or erase a customer's data, which is done in the console. */
export const isPersonalDataRequest = (query: string) =>
  /\b(eras|forget|gdpr|pipl|personal data)|抹除|擦除|注销|个人(信息|数据)/i.test(query) ||
  (/delet|remov|export|删除|清除|导出/i.test(query) && /cust|visitor|客户|访客|用户/i.test(query))

/** A match in the tab's name is best, then in the page's, then the longest keyword, then one that is partly typed. */
function scoreOf({ key: id, text: name, page }: Names, query: string): number {
  if (!query.trim() || hasWordStart(name, query)) return NAME_SCORE
  if (hasWordStart(page, query)) return PAGE_SCORE
  const keywords = Object.values(keywordsBySection[id] ?? {}).flatMap(list => list.split(', '))
  const scores = [name, ...keywords].map(keyword =>
    hasWordStart(query, keyword) ? keyword.length : Number(hasWordStart(keyword, query)),
  )
  return Math.max(...scores)
}

/** Latin text matches only from the start of a word, so that "AI" does not find "email". */
const hasWordStart = (text: string, part: string) => matchesQuery(markWords(text), markWords(part.trim()))

const markWords = (text: string) => text.normalize('NFKC').replace(/[a-z\d]+/gi, '^$&')
