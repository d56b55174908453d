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
    const title = section.title.toLowerCase()
    const heading = section.heading.toLowerCase()
    const text = section.text.toLowerCase()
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
  const lowerCase = text.toLowerCase()
  const positions = phrases(query).map(phrase => lowerCase.indexOf(phrase))
  const start = Math.max(0, (positions.find(position => position >= 0) ?? 0) - EXCERPT_LEAD)
  const end = start + EXCERPT_LENGTH
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`
}

/** Chinese has no spaces between words, so each character counts as a word. */
function words(query: string): string[] {
  return query.toLowerCase().match(/\p{sc=Han}|[^\s\p{sc=Han},?"，。？、“”]+/gu) ?? []
}

/** The whole query, its words, and its pairs of Chinese characters, with the longest first. */
function phrases(query: string): string[] {
  const pairs = Array.from(query.matchAll(/(?=(\p{sc=Han}{2}))/gu), match => match[1] ?? '')
  const single = words(query).filter(word => !pairs.some(pair => pair.includes(word)))
  return [...new Set([query.trim().toLowerCase(), ...pairs, ...single])].sort((a, b) => b.length - a.length)
}
