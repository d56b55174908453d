// The appearance of a site, as the API stores it and as the form edits it.
import type { SiteSchema } from '../../api/schemas.ts'
import { WIDGET_LANGUAGES } from '../../ui/languages.ts'
import type { AdminTranslator } from '../words.ts'

export type AppearanceSettings = SiteSchema<'Appearance'>
export type FormField = SiteSchema<'AppearanceField'>
type Texts = Readonly<Record<string, string>>

/** The props of each part of the editor. `language` is the one whose texts are being edited. */
export interface EditorProps {
  settings: AppearanceSettings
  language: string
  change: (part: AppearanceSettings) => void
}

/** The widget's default distance from the edges of the page, in pixels. */
export const DEFAULT_OFFSET = 20

/** Trims each language's text, and drops the empty ones. */
export const filledTexts = (texts: Texts = {}): Texts =>
  Object.fromEntries(
    Object.entries(texts).flatMap(([language, text]) => (text.trim() ? [[language, text.trim()]] : [])),
  )

/** Settings without empty texts: an empty field means that nothing is set. */
export function withoutEmptyTexts(settings: AppearanceSettings): AppearanceSettings {
  const topics = Object.entries(settings.topics ?? {})
    .map(([language, texts]) => [language, texts.map(text => text.trim()).filter(Boolean)] as const)
    .filter(([, texts]) => texts.length > 0)
  const filled = Object.entries(settings).filter(([, value]) => value !== null && String(value).trim() !== '')
  return {
    ...Object.fromEntries(filled),
    greeting: filledTexts(settings.greeting),
    label: filledTexts(settings.label),
    topics: Object.fromEntries(topics),
  }
}

/** The server's rule for the privacy policy URL: it must be empty, or an absolute HTTP or HTTPS URL. */
export function hasValidPrivacyUrl({ privacy_url }: AppearanceSettings): boolean {
  try {
    return !privacy_url || /^https?:$/.test(new URL(privacy_url).protocol)
  } catch {
    return false
  }
}

/** The options of a language menu. Languages that already have texts are marked. */
export const languageOptions = (customized: readonly string[], selected: string, t: AdminTranslator) =>
  [...new Set([...WIDGET_LANGUAGES, ...customized, selected])].map(tag => {
    const name = languageName(tag, t.locale)
    return [tag, customized.includes(tag) ? t('appearance.customized', { name }) : name] as const
  })

/** The name of a language in the user's language, such as "German" or "Traditional Chinese". */
export function languageName(tag: string, locale: string): string {
  // With their region codes, these two would be displayed as "Chinese (China)" and "Chinese (Taiwan)".
  const byScript = { 'zh-CN': 'zh-Hans', 'zh-TW': 'zh-Hant' }[tag]
  try {
    return new Intl.DisplayNames([locale], { type: 'language' }).of(byScript ?? tag) ?? tag
  } catch {
    return tag
  }
}
