// Searches the manual's titles, headings and text.

export interface Section {
  /** Relative to the manual's root. */
  url: string
  title: string
  heading: string
  text: string
}

const RESULTS_MAX = 20
const EXCERPT_LENGTH = 160
const EXCERPT_LEAD = 40
/** The words that make a Chinese question, which its answer does not contain. */
const QUESTION_WORDS =
  /请问|[为是]?什么|怎么[样办]?|怎样|如何|在?哪[里儿]|是否|能不能|能否|可以|我[们想要]?|[的吗呢了]/g

/** Parses the index that manual/src/site.rs writes. */
export function parseIndex(index: string): Section[] {
  return index
    .split('\n')
    .filter(Boolean)
    .map(line => {
      const [url = '', title = '', heading = '', text = ''] = line.split('\t')
      return { url, title, heading, text }
    })
}

/** Returns the sections that contain every word of the query. The reader's language and the best matches come first. */
export function search(sections: Section[], query: string, isChinese: boolean): Section[] {
  const required = words(query)
  const scored = phrases(query)
  if (required.length === 0) return []
  const matches = sections.flatMap(section => {
    const title = fold(section.title)
    const heading = fold(section.heading)
    const text = fold(section.text)
    if (!required.every(word => title.includes(word) || heading.includes(word) || text.includes(word))) return []
    let score = 0
    for (const phrase of scored) {
      // A phrase counts more in a short heading, and up to three times in the text.
      if (heading.includes(phrase)) score += 6 + (4 * phrase.length) / heading.length
      if (title.includes(phrase)) score += 3
      score += text.split(phrase, 4).length - 1
    }
    const language = Number(section.url.startsWith('zh-CN/') === isChinese)
    return score > 0 ? [{ section, language, score }] : []
  })
  matches.sort((a, b) => b.language - a.language || b.score - a.score)
  return matches.slice(0, RESULTS_MAX).map(match => match.section)
}

/** The part of a text around the query's longest match. */
export function excerpt(text: string, query: string): string {
  const folded = fold(text)
  const positions = phrases(query).map(phrase => folded.indexOf(phrase))
  const start = Math.max(0, (positions.find(position => position >= 0) ?? 0) - EXCERPT_LEAD)
  const end = start + EXCERPT_LENGTH
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`
}

/** Ignores case, and the width of letters such as ＳＬＡ. */
const fold = (text: string) => text.normalize('NFKC').toLowerCase()

/** Removes the question words, unless the query has nothing else. */
function keywords(query: string): string {
  const rest = fold(query).replace(QUESTION_WORDS, ' ')
  return /[\p{L}\d]/u.test(rest) ? rest : fold(query)
}

/** Chinese has no spaces between words, so each character counts as a word. */
function words(query: string): string[] {
  return keywords(query).match(/\p{sc=Han}|[^\s\p{sc=Han},?"。、“”]+/gu) ?? []
}

/** The whole query, its words, and its pairs of Chinese characters, with the longest first. */
function phrases(query: string): string[] {
  const pairs = Array.from(keywords(query).matchAll(/(?=(\p{sc=Han}{2}))/gu), match => match[1] ?? '')
  const single = words(query).filter(word => !pairs.some(pair => pair.includes(word)))
  return [...new Set([fold(query).trim(), ...pairs, ...single])].sort((a, b) => b.length - a.length)
}
