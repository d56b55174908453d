// Matches a user's locale against the available languages.

/** Finds the same tag, or else the same language and script (`zh-HK` finds `zh-TW`), or else the same language. */
export function matchLanguage<Tag extends string>(tags: readonly Tag[], locale: string): Tag | undefined {
  const normalize = (tag: string) => tag.toLowerCase().replace(/_/g, '-')
  const language = (tag: string) => normalize(tag).split('-')[0]
  const script = (tag: string) => (/^(zh-(hant|tw|hk|mo)|yue)\b/.test(normalize(tag)) ? 'zh-hant' : language(tag))
  const find = (part: typeof language) => tags.find(tag => part(tag) === part(locale))
  return find(normalize) ?? tags.find(tag => normalize(tag) === script(locale)) ?? find(script) ?? find(language)
}

/** Picks one of a site's custom texts: in the user's language, or else in English, or else in any language. */
export function localized<T>(texts: Readonly<Record<string, T>> = {}, locale: string): T | undefined {
  const tags = Object.keys(texts)
  return texts[matchLanguage(tags, locale) ?? matchLanguage(tags, 'en') ?? tags[0] ?? '']
}
