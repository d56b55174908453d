// Picks a language for a reader.

/** Finds the same tag, or else the same language and script (`zh-HK` finds `zh-TW`), or else the same language. */
export function matchLanguage<Tag extends string>(tags: readonly Tag[], locale: string): Tag | undefined {
  const whole = (tag: string) => tag.toLowerCase().replace(/_/g, '-')
  const language = (tag: string) => whole(tag).split('-')[0]
  const script = (tag: string) => (/^(zh-(hant|tw|hk|mo)|yue)\b/.test(whole(tag)) ? 'zh-hant' : language(tag))
  const find = (part: typeof language) => tags.find(tag => part(tag) === part(locale))
  return find(whole) ?? tags.find(tag => whole(tag) === script(locale)) ?? find(script) ?? find(language)
}

/** Picks one of a site's own texts: in the reader's language, or else English, or else any. */
export function localized<T>(texts: Readonly<Record<string, T>> = {}, locale: string): T | undefined {
  const tags = Object.keys(texts)
  return texts[matchLanguage(tags, locale) ?? matchLanguage(tags, 'en') ?? tags[0] ?? '']
}
