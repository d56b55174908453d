// Addresses in the manual, which every node serves at `manual/`.

/** A place in the manual: a file under `docs/` with an optional anchor, and its translation if there is one. */
export interface HelpTarget {
  en: string
  zh?: string
}

/** Returns the target's URL in the reader's language, relative to a node's base URL. */
export function manualPath({ en, zh = en }: HelpTarget, language: string): string {
  return `manual/${(language === 'zh-CN' ? zh : en).replace('.md', '.html')}`
}

/** A guide that is in both languages, or one of its sections. */
export const guide = (name: string, en?: string, zh?: string): HelpTarget => ({
  en: `guides/${name}.md${en ? `#${en}` : ''}`,
  zh: `zh-CN/${name}.md${zh ? `#${zh}` : ''}`,
})
