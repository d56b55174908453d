import { matchesQuery } from '../../ui/find-text.ts'
import { keywordsBySection } from './keywords.ts'

/** Higher than the length of any keyword. */
const NAME_SCORE = 100

/** Returns the sections that match a word or a phrase such as "add a mailbox", best first. */
export function findSections<Found extends { key: string; text: string }>(
  all: readonly Found[],
  query: string,
): Found[] {
  return all
    .map(section => ({ section, score: scoreOf(section.key, section.text, query) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .map(({ section }) => section)
}

/** Whether the query asks for the import of customers, which is in the console. */
export const isCustomerImport = (query: string) =>
  /import|upload|csv|导入|上传/i.test(query) && /cust|contact|客户|联系人/i.test(query)

/** A match in the name is best, then the longest keyword in the query, then a keyword that is partly typed. */
function scoreOf(id: string, name: string, query: string): number {
  if (!query.trim() || hasWordStart(name, query)) return NAME_SCORE
  const keywords = Object.values(keywordsBySection[id] ?? {}).flatMap(list => list.split(', '))
  const scores = [name, ...keywords].map(keyword =>
    hasWordStart(query, keyword) ? keyword.length : Number(hasWordStart(keyword, query)),
  )
  return Math.max(...scores)
}

/** Latin text matches only from the start of a word, so that "AI" does not find "email". */
const hasWordStart = (text: string, part: string) => matchesQuery(markWords(text), markWords(part.trim()))

const markWords = (text: string) => text.normalize('NFKC').replace(/[a-z\d]+/gi, '^$&')
