// The appearance of a site, as the API has it and as the form changes it.
import type { SiteSchema } from '../../api/schemas.ts'
import type { Appearance as Shown } from '../../protocol/state.ts'

export type AppearanceSettings = SiteSchema<'Appearance'>

/** Settings without empty texts: an empty field means that nothing is set. */
export function withoutEmptyTexts(settings: AppearanceSettings): AppearanceSettings {
  const greeting = Object.entries(settings.greeting ?? {}).filter(([, text]) => text.trim())
  const topics = Object.entries(settings.topics ?? {})
    .map(([language, texts]) => [language, texts.map(text => text.trim()).filter(Boolean)] as const)
    .filter(([, texts]) => texts.length > 0)
  const known = Object.entries(settings).filter(([, value]) => value !== null && value !== '')
  return { ...Object.fromEntries(known), greeting: Object.fromEntries(greeting), topics: Object.fromEntries(topics) }
}

/** Whether the server accepts the privacy policy URL: none, or an absolute HTTP or HTTPS one. */
export function hasValidPrivacyUrl({ privacy_url }: AppearanceSettings): boolean {
  try {
    return !privacy_url || /^https?:$/.test(new URL(privacy_url).protocol)
  } catch {
    return false
  }
}

/** What the widget would be told once this is published. */
export const toWidgetAppearance = (settings: AppearanceSettings) => withoutEmptyTexts(settings) as Shown

/** Asks for something before the first message, or no longer; answers that visitors may leave out stay as they are. */
export function withField(settings: AppearanceSettings, name: string, isAsked: boolean): AppearanceSettings {
  const others = (settings.fields ?? []).filter(field => field.name !== name)
  return { ...settings, fields: isAsked ? [...others, { name, required: true }] : others }
}

/** Names of languages in themselves: `English`, `中文`. */
export function languageName(tag: string): string {
  try {
    const name = new Intl.DisplayNames([tag], { type: 'language' }).of(tag.split('-')[0] ?? tag) ?? tag
    return name.charAt(0).toLocaleUpperCase(tag) + name.slice(1)
  } catch {
    return tag
  }
}
